package core

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

const (
	mib     = 1 << 20
	plenty  = 1 << 30
	minFree = 32 * mib
)

// host is the machine of a member. A test changes the size of its disk and of its memory.
type host struct {
	*disktest.Disk // has the log; the snapshots are real files
	*Node          // nil while it does not run
	cfg            Config
	disk, capacity atomic.Int64
	peak           atomic.Int64 // the most data that the node has had
}

// FreeBytes tells the log how much of the disk the snapshots leave.
func (h *host) FreeBytes(dir string) (uint64, error) {
	free := h.disk.Load()
	err := filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && entry.Name() == "state.bin" {
			if info, err := entry.Info(); err == nil {
				free -= info.Size()
			}
		}
		return nil // files come and go
	})
	return uint64(max(free, 0)), err
}

// roomCluster is a cluster whose members write a snapshot after each MiB of the log.
type roomCluster struct {
	t     *testing.T
	hosts []*host
}

func openRoomCluster(t *testing.T, size int) *roomCluster {
	c := &roomCluster{t: t}
	listeners, list := members(t, []string{"n1", "n2", "n3", "n4", "n5"}[:size]...)
	var nodes []*Node
	for i, m := range list {
		nodes = append(nodes, c.add(Config{ID: m.ID, Members: list, PeerListener: listeners[i]}).Node)
	}
	awaitNewCluster(t, nodes)
	return c
}

func (c *roomCluster) add(cfg Config) *host {
	h := &host{Disk: disktest.New()}
	h.disk.Store(plenty)
	h.capacity.Store(plenty)
	cfg.Dir, cfg.Disk, cfg.MinFree, cfg.SnapshotBytes, cfg.SnapshotTrailing = c.t.TempDir(), h, minFree, mib, 4
	cfg.Feed, cfg.ReadOnly, cfg.Peer = feed.Limits{Bytes: 64 << 10}, true, cfg.PeerListener.Addr().String()
	cfg.Memory = func(data int64) MemoryBudget {
		h.peak.Store(max(h.peak.Load(), data))
		return roomFor(h.capacity.Load())(data)
	}
	h.cfg, h.Node = cfg, openQuiet(c.t, cfg)
	c.hosts = append(c.hosts, h)
	return h
}

func (c *roomCluster) stop(h *host) {
	c.t.Helper()
	if err := h.Node.Close(); err != nil {
		c.t.Fatal(err)
	}
	h.Node = nil
}

func (c *roomCluster) start(h *host) {
	h.cfg.PeerListener = listenAt(c.t, h.cfg.Peer)
	h.Node = openQuiet(c.t, h.cfg)
}

// roles returns the leader and the other members.
func (c *roomCluster) roles() (leader *host, others []*host) {
	c.t.Helper()
	await(c.t, "somebody leads", func() bool {
		leader, others = nil, nil
		for _, h := range c.hosts {
			if h.Node != nil && h.leadership.OwnTerm() != 0 {
				leader = h
			} else {
				others = append(others, h)
			}
		}
		return leader != nil
	})
	return leader, others
}

// settle lets the members measure, tell each other and elect.
func settle() {
	time.Sleep(8 * time.Second)
	synctest.Wait()
}

// grow creates nodes of a tenth of a MiB that cannot be compressed, ten in a second.
func (c *roomCluster) grow(at *host, from, to int) {
	c.t.Helper()
	client, data := openClient(c.t, at.Node, sdk.Login{}), make([]byte, mib/10)
	for i := from; i < to; i++ {
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(data)
		client.must(create(fmt.Sprint("/n", i), string(data)))
		time.Sleep(100 * time.Millisecond)
	}
}

// shrink deletes such nodes.
func (c *roomCluster) shrink(at *host, from, to int) {
	c.t.Helper()
	client := openClient(c.t, at.Node, sdk.Login{})
	for i := from; i < to; i++ {
		client.must(remove(fmt.Sprint("/n", i)))
	}
}

// wantOnlyDeletes checks that a member refuses a write, and names the reason.
func (c *roomCluster) wantOnlyDeletes(at *host, reason string) {
	c.t.Helper()
	m := openClient(c.t, at.Node, sdk.Login{}).ask(create("/refused", ""))
	if got := statusOf(c.t, at.Node).Shortage(); m.Code != sdk.CodeSystemError || !strings.Contains(got, reason) {
		c.t.Fatalf("%s answers %v because of %q, want %q", at.cfg.ID, m.Code, got, reason)
	}
}

// wantPaused checks that a member says that it has paused, and opens no session.
func (c *roomCluster) wantPaused(h *host, why replica.Trouble) {
	c.t.Helper()
	s := statusOf(c.t, h.Node)
	if h.Trouble() != why || s.Serving || !strings.HasSuffix(s.Why, sdk.Paused) || len(s.Warnings) != 1 || s.Role == sdk.RoleLeader {
		c.t.Fatalf("%s has the trouble %q, want %q: %+v", h.cfg.ID, h.Trouble(), why, s)
	}
	if _, err := h.Node.Open(within(c.t), sdk.Login{ReadOnly: true}); !errors.Is(err, sdk.ErrNotServing) {
		c.t.Fatalf("%s answers a client with %v", h.cfg.ID, err)
	}
}

// wantHealthy checks that all members that run accept a write, and have the same tree.
func (c *roomCluster) wantHealthy() {
	c.t.Helper()
	var running []*Node
	for _, h := range c.hosts {
		if h.Node != nil {
			awaitServing(c.t, h.Node)
			running = append(running, h.Node)
		}
	}
	settle()
	for _, n := range running {
		openClient(c.t, n, sdk.Login{}).must(sdk.Op{Kind: sdk.OpCreate, Path: "/well", Mode: sdk.ModePersistentSequential, ACL: sdk.OpenACL()})
	}
	time.Sleep(time.Second)
	want := statusOf(c.t, running[0])
	for _, n := range running {
		if s := statusOf(c.t, n); n.Trouble() != "" || s.Zxid != want.Zxid || s.Nodes != want.Nodes || s.DataSize != want.DataSize {
			c.t.Errorf("%s has the trouble %q and %+v, want %+v", n.cfg.ID, n.Trouble(), s, want)
		}
	}
}

// lack is a shortage that begins while the data takes 1 MiB.
type lack struct {
	trouble replica.Trouble
	reason  string // of a refusal
	set     func(h *host, bytes int64)
	little  int64
}

var (
	lackOfDisk   = lack{replica.LittleSpace, "disk", func(h *host, bytes int64) { h.disk.Store(bytes) }, minFree - 1}
	lackOfMemory = lack{replica.LittleMemory, "little memory", func(h *host, bytes int64) { h.capacity.Store(bytes) }, mib * 95 / 100}
)

func (l lack) begin(h *host) { l.set(h, l.little); settle() }
func (l lack) end(h *host)   { l.set(h, plenty) }

// withEachLack runs a story for the disk and for the memory, in a cluster that has 1 MiB of data.
func withEachLack(t *testing.T, size int, story func(t *testing.T, c *roomCluster, l lack)) {
	t.Parallel()
	for _, l := range []lack{lackOfDisk, lackOfMemory} {
		t.Run(string(l.trouble), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := openRoomCluster(t, size)
				c.grow(c.hosts[0], 0, 10)
				story(t, c, l)
			})
		})
	}
}

// A follower gets short. It sends its client away, whose lock ends, and stores nothing while the others write more than
// their log holds. It stays paused after a restart, and catches up when it has room.
func TestShortFollowerPauses(t *testing.T) {
	withEachLack(t, 3, func(t *testing.T, c *roomCluster, l lack) {
		leader, others := c.roles()
		sick := others[0]
		holder := openClient(t, sick.Node, sdk.Login{Timeout: 6 * time.Second})
		holder.must(sdk.Op{Kind: sdk.OpCreate, Path: "/lock", Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
		l.set(sick, l.little)
		time.Sleep(4 * time.Second)
		if _, err := holder.try(get("/lock")); err == nil {
			t.Error("the member answers its client")
		}
		c.wantPaused(sick, l.trouble)
		stored, term := sick.log.Status().LastIndex, leader.log.Status().Term
		c.grow(leader, 10, 30)
		c.grow(others[1], 30, 50)
		if got := sick.log.Status(); got.LastIndex != stored || got.Term != term || got.Leader != leader.cfg.ID {
			t.Errorf("it had %d entries in term %d: %+v", stored, term, got)
		}
		settle()
		openClient(t, leader.Node, sdk.Login{}).must(create("/lock", ""))

		c.stop(sick)
		c.start(sick)
		settle()
		c.wantPaused(sick, l.trouble)
		if c.grow(leader, 50, 51); l.trouble == replica.LittleMemory && sick.peak.Load() > 2*mib {
			t.Errorf("it has held %d bytes", sick.peak.Load())
		}
		l.end(sick)
		c.wantHealthy()
	})
}

func TestShortLeaderHandsOver(t *testing.T) {
	withEachLack(t, 3, func(t *testing.T, c *roomCluster, l lack) {
		sick, others := c.roles()
		l.begin(sick)
		c.wantPaused(sick, l.trouble)
		c.grow(others[0], 10, 12)
		l.end(sick)
		c.wantHealthy()
	})
}

// A second member stops while one is paused and far behind. The paused one makes the majority for deletes.
func TestPausedMemberHelpsWithDeletes(t *testing.T) {
	for name, victim := range map[string]int{"leader": 0, "follower": 1} {
		t.Run(name, func(t *testing.T) {
			withEachLack(t, 3, func(t *testing.T, c *roomCluster, l lack) {
				leader, others := c.roles()
				sick, healthy := others[0], []*host{leader, others[1]}
				l.begin(sick)
				c.grow(leader, 10, 60)
				c.stop(healthy[victim])
				settle()
				left := healthy[1-victim]
				c.wantOnlyDeletes(left, l.reason)
				c.shrink(left, 50, 60)

				c.stop(sick) // it has a snapshot now that does not fit into its memory
				c.start(sick)
				settle()
				c.shrink(left, 5, 50)
				if l.trouble == replica.LittleSpace {
					l.end(sick)
				}
				if c.wantHealthy(); l.trouble == replica.LittleMemory && sick.peak.Load() > 2*mib {
					t.Errorf("it has held %d bytes", sick.peak.Load())
				}
			})
		})
	}
}

// A second member gets short. It keeps serving, so that clients can delete.
func TestSecondShortMemberLeavesDeletes(t *testing.T) {
	withEachLack(t, 3, func(t *testing.T, c *roomCluster, l lack) {
		leader, others := c.roles()
		l.begin(others[0])
		c.grow(leader, 10, 20)
		l.little = max(l.little, 2*mib)
		l.begin(others[1])
		c.wantOnlyDeletes(leader, l.reason)
		c.wantOnlyDeletes(others[1], l.reason)
		c.shrink(others[1], 19, 20)
		c.wantPaused(others[0], l.trouble)
		l.end(others[0])
		awaitServing(t, others[0].Node)
		settle()
		c.grow(leader, 19, 25)
		settle()
		c.wantPaused(others[1], l.trouble)
	})
}

// The disks fill up within a second of each other. No member pauses, so clients can delete through each.
func TestDisksFillUpTogether(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		c := openRoomCluster(t, 3)
		settle()
		c.hosts[0].disk.Store(minFree - 1)
		time.Sleep(time.Second)
		c.hosts[1].disk.Store(minFree - 1)
		lackOfDisk.begin(c.hosts[2])
		for _, h := range c.hosts {
			c.wantOnlyDeletes(h, "disk")
		}
	})
}

func TestClusterOfTwoNeedsBoth(t *testing.T) {
	withEachLack(t, 2, func(t *testing.T, c *roomCluster, l lack) {
		leader, others := c.roles()
		l.begin(others[0])
		c.wantOnlyDeletes(leader, l.reason)
		c.wantOnlyDeletes(others[0], l.reason)
		c.shrink(others[0], 9, 10)
		l.end(others[0])
		c.wantHealthy()
	})
}

// Two of five members pause. They help with deletes while a third is stopped, and pause again.
func TestTwoOfFivePause(t *testing.T) {
	withEachLack(t, 5, func(t *testing.T, c *roomCluster, l lack) {
		leader, others := c.roles()
		l.set(others[0], l.little)
		l.begin(others[1])
		c.grow(leader, 10, 25)
		c.stop(others[2])
		settle()
		c.wantOnlyDeletes(leader, l.reason)
		c.shrink(leader, 24, 25)
		c.start(others[2])
		settle()
		c.grow(leader, 24, 25)
		c.wantPaused(others[0], l.trouble)
		c.wantPaused(others[1], l.trouble)
	})
}

func TestShortObserverPauses(t *testing.T) {
	withEachLack(t, 1, func(t *testing.T, c *roomCluster, l lack) {
		voter := c.hosts[0]
		observer := c.add(Config{ID: "n2", Join: []string{voter.cfg.Peer}, Observer: true, PeerListener: listen(t)})
		awaitServing(t, observer.Node)
		l.begin(observer)
		c.wantPaused(observer, l.trouble)
		c.grow(voter, 10, 12)
		l.end(observer)
		c.wantHealthy()
	})
}

// The others delete the data that fills a paused member. It gets its room without applying the deletes, and without loading
// the large snapshot that the leader has written before them.
func TestDeletesEndThePause(t *testing.T) {
	withEachLack(t, 3, func(t *testing.T, c *roomCluster, l lack) {
		leader, others := c.roles()
		sick := others[0]
		sick.disk.Store(minFree + 5*mib)
		if l.trouble == replica.LittleMemory {
			sick.disk.Store(plenty)
			sick.capacity.Store(2 * mib)
		}
		c.grow(leader, 10, 70)
		c.wantPaused(sick, l.trouble)
		c.shrink(leader, 5, 70)
		if c.wantHealthy(); l.trouble == replica.LittleMemory && sick.peak.Load() > 2*mib+mib/5 {
			t.Errorf("it has held %d bytes", sick.peak.Load())
		}
	})
}

// All members start again with far too little memory. They load the data all the same, or no client could delete it.
func TestClusterWithoutAnyRoomStarts(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		simulate(t, func(t *testing.T) {
			c := openRoomCluster(t, size)
			c.grow(c.hosts[0], 0, 35)
			for _, h := range c.hosts {
				c.stop(h)
			}
			for _, h := range c.hosts {
				h.capacity.Store(mib / 2)
				c.start(h)
			}
			settle()
			c.wantOnlyDeletes(c.hosts[0], "little memory")
			c.shrink(c.hosts[0], 1, 35)
			c.wantHealthy()
		})
	}
}

// A member that is needed does not fill its disk with a snapshot. It takes the snapshot when it fits.
func TestSnapshotMustFitTheDisk(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		c := openRoomCluster(t, 3)
		leader, others := c.roles()
		sick := others[0]
		sick.disk.Store(3 * mib)
		settle()
		c.grow(leader, 0, 40)
		c.stop(others[1])
		settle()
		if free, _ := sick.FreeBytes(sick.cfg.Dir); free != 3*mib {
			t.Errorf("%d bytes are left", free)
		}
		sick.disk.Store(plenty)
		c.wantHealthy()
	})
}

// A member pauses only if the other voters have a quorum. v is a voter, o an observer, and this member comes first.
func TestLowDiskWarningCountsOnlyVoters(t *testing.T) {
	for roles, pauses := range map[string]bool{"v": false, "vv": false, "vvo": false, "voo": false, "vvv": true, "ov": true} {
		log := replica.Status{ID: roles[:1], FreeBytes: 150 << 20}
		for i, role := range roles {
			log.Members = append(log.Members, cluster.Member{ID: roles[:i+1], Observer: role == 'o'})
		}
		got := shortage{memory: new(memoryGuard), minFree: 100 << 20}.spaceWarning(log)
		if len(got) != 1 || strings.HasSuffix(got[0], "this server pauses") != pauses {
			t.Errorf("%s: %q", roles, got)
		}
	}
}

// On a disk that is nearly full, deletes are taken and nothing else that is written.
func TestLittleSpaceLeavesDeletes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		dir := t.TempDir()
		n := openNode(t, Config{ID: "n1", Dir: dir})
		openClient(t, n, sdk.Login{}).must(sdk.Op{Kind: sdk.OpCreate, Path: "/a", ACL: sdk.OpenACL()})
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		n = openNode(t, Config{ID: "n1", Dir: dir, MinFree: 1 << 62})
		c := openClient(t, n, sdk.Login{})
		for _, op := range []sdk.Op{
			{Kind: sdk.OpCreate, Path: "/b", ACL: sdk.OpenACL()},
			{Kind: sdk.OpSetData, Path: "/a", Version: -1},
			{Kind: sdk.OpMulti, Ops: []sdk.Op{{Kind: sdk.OpDelete, Path: "/a", Version: -1}, {Kind: sdk.OpCreate, Path: "/b"}}},
		} {
			if m := c.ask(op); m.Code != sdk.CodeSystemError {
				t.Errorf("%v: %v", op.Kind, m.Code)
			}
		}
		if s, _ := n.Status(t.Context()); !s.Serving || len(s.Warnings) != 1 {
			t.Errorf("serving %v, warnings %q", s.Serving, s.Warnings)
		}
		c.must(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{{Kind: sdk.OpDelete, Path: "/a", Version: -1}}})
	})
}

// A module that no rule names goes with the sweep, an hour after it was touched last; a younger one and one that a rule
// names stay, and so does one whose rule comes meanwhile.
func TestModulesWithoutRulesAreSwept(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		now := time.Now().Add(2 * time.Hour).UnixMilli()
		c := openClient(t, n, sdk.Login{})
		digest := "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
		for _, path := range []string{"/grove", admit.ModuleRoot, admit.ModuleRoot + "/" + digest, admit.ModuleRoot + "/" + digest + "/0"} {
			if m := c.ask(sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: sdk.OpenACL()}); m.Code != sdk.OK && m.Code != sdk.CodeNodeExists {
				t.Fatal(path, m.Code)
			}
		}
		if young := n.chores.sweeper.unneeded(time.Now().UnixMilli()); len(young) > 0 {
			t.Errorf("%v would go at once", young)
		}
		old := n.chores.sweeper.unneeded(now)
		if len(old) != 2 || old[0].Op.Path != admit.ModuleRoot+"/"+digest+"/0" {
			t.Fatalf("%+v would go", old)
		}
		discard := func(ruleChanges int64, records []txn.Txn) {
			n.store.Update(func(m *fsm.Machine) {
				m.Rules += ruleChanges
				if err := m.Apply(&replica.Entry{Term: m.Term}, records); err != nil {
					t.Error(err)
				}
			})
		}
		discard(1, old[:1])
		if m := c.ask(sdk.Op{Kind: sdk.OpExists, Path: old[0].Op.Path}); m.Code != sdk.OK {
			t.Errorf("it is gone though the rules have changed")
		}
		discard(-1, old)
		if m := c.ask(sdk.Op{Kind: sdk.OpExists, Path: admit.ModuleRoot + "/" + digest}); m.Code != sdk.CodeNoNode {
			t.Errorf("it is still there: %v", m.Code)
		}
	})
}
