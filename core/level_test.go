package core

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/simnet"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// awaitLevel waits until a new cluster has its feature level. Nothing else changes the state of a node without clients.
func awaitLevel(t *testing.T, n *Node) {
	t.Helper()
	await(t, "the level is raised", func() bool { return n.FeatureLevels(within(t)).Cluster == FeatureLevel })
}

// A new cluster gets the newest level that its members support, and keeps it in its snapshots.
func TestNewClusterHasTheNewestLevel(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		snapshot := capture(t, n)
		restored, err := readSnapshot(bytes.NewReader(snapshot))
		if err != nil || restored.Level != FeatureLevel {
			t.Errorf("the snapshot has level %d, want %d: %v", restored.Level, FeatureLevel, err)
		}
		rest := bytes.NewReader(snapshot)
		zxid, at, err := SkipHead(rest)
		if err != nil || zxid != restored.Zxid || at.UnixMilli() != restored.Time {
			t.Errorf("the snapshot begins with zxid %#x and time %v: %v", zxid, at, err)
		}
		if nodes, err := tree.Load(rest); err != nil || nodes.Len() != restored.Tree.Len() {
			t.Errorf("the tree does not follow: %v", err)
		}
	})
}

// A cluster of the release before stays at its level until the operator raises it. Only a user who may change the members
// can do that.
func TestOperatorRaisesTheLevel(t *testing.T) {
	simulate(t, func(t *testing.T) {
		super := sdk.Identity{Scheme: "digest", ID: "super:x"}
		n := openNode(t, Config{ID: "n1", Super: []sdk.Identity{super}})
		awaitLevel(t, n)
		n.store.Update(func(m *fsm.Machine) { m.Level = feature.Floor }) // as after an upgrade
		floor, newest := fmt.Sprint("level=", feature.Floor), fmt.Sprint("level=", FeatureLevel)
		raise := func(text string, who ...sdk.Identity) sdk.Code {
			op := sdk.Op{Kind: sdk.OpReconfig, Members: &sdk.Reshape{Members: text, Version: -1}}
			return openClient(t, n, sdk.Login{Identities: who}).ask(op).Code
		}
		for _, c := range []struct {
			text  string
			who   []sdk.Identity
			want  sdk.Code
			level feature.Level
		}{
			{newest, nil, sdk.CodeNoAuth, feature.Floor},
			{floor, []sdk.Identity{super}, sdk.OK, feature.Floor},
			{fmt.Sprint("level=", FeatureLevel+1), []sdk.Identity{super}, sdk.CodeBadArguments, feature.Floor},
			{"level=x", []sdk.Identity{super}, sdk.CodeBadArguments, feature.Floor},
			{newest, []sdk.Identity{super}, sdk.OK, FeatureLevel},
			{floor, []sdk.Identity{super}, sdk.OK, FeatureLevel},
		} {
			code := raise(c.text, c.who...)
			n.sessions.lock.RLock()
			level := n.sessions.state.Level
			n.sessions.lock.RUnlock()
			if code != c.want || level != c.level {
				t.Errorf("%s: %v and level %d, want %v and %d", c.text, code, level, c.want, c.level)
			}
		}
	})
}

// What a newer release has written is refused by name, and changes nothing.
func TestNewerRecordsAreRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		open := txn.Append(nil, &txn.Txn{Kind: txn.Open, Password: make([]byte, sdk.PasswordLen)})
		unknown := bytes.Clone(open)
		unknown[1] = 200
		for name, record := range map[string][]byte{
			"kind": unknown, "level": txn.Append(nil, &txn.Txn{Kind: txn.Raise, Level: FeatureLevel + 1}),
		} {
			if err := (machine{n}).Apply([]replica.Entry{{Index: 9, Records: [][]byte{open, record}}}); !errors.Is(err, replica.ErrNewerVersion) {
				t.Errorf("a record of a newer %s: %v", name, err)
			}
		}
		if status, _ := n.Status(t.Context()); status.Sessions != 0 { // the zxid may grow: a new node writes records itself
			t.Error("the records before it were applied")
		}
	})
}

// One member of a new cluster stalls before the first election. The others reach the newest level without it, and it gets
// that level when it continues.
func TestNewClusterGetsItsLevelWhileAMemberStalls(t *testing.T) {
	for stalled := range 3 {
		simulate(t, func(t *testing.T) {
			listeners, list := members(t, "n1", "n2", "n3")
			var nodes []*Node
			for i, m := range list {
				nodes = append(nodes, openQuiet(t, Config{ID: m.ID, Members: list, PeerListener: listeners[i]}))
			}
			others := slices.Delete(slices.Clone(nodes), stalled, stalled+1)
			await(t, "two members have founded the cluster", func() bool {
				return others[0].log.FoundingLevel() != 0 && others[1].log.FoundingLevel() != 0
			})
			network, _ := networks.Load(t)
			host, _, _ := net.SplitHostPort(list[stalled].Addr)
			network.(*simnet.Network).Pause(host)
			awaitNewCluster(t, others)
			openClient(t, others[0], sdk.Login{})
			await(t, "the others have the level", func() bool { return others[0].Level() == FeatureLevel })
			network.(*simnet.Network).Resume(host)
			await(t, "the stalled member has the level", func() bool { return nodes[stalled].Level() == FeatureLevel })
		})
	}
}

// openBeforeLevel returns a node that serves at the floor, and raises the level a second later.
func openBeforeLevel(t *testing.T) *Node {
	t.Helper()
	n := openNode(t, Config{ID: "n1"})
	awaitLevel(t, n)
	synctest.Wait()
	n.store.Update(func(m *fsm.Machine) { m.Level = feature.Floor })
	time.AfterFunc(time.Second, n.levels.elected.send)
	return n
}

// A client comes after the first election and before the level of the new cluster is applied. Its session opens only when
// the cluster has the level, so that it can use every operation. If the level never comes, only the first client waits.
func TestFirstSessionWaitsForTheFoundingLevel(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openBeforeLevel(t)
		if openClient(t, n, sdk.Login{}); n.Level() != FeatureLevel {
			t.Errorf("the session has opened at level %d", n.Level())
		}

		n.store.Update(func(m *fsm.Machine) { m.Level = feature.Floor }) // and this time no member raises it
		for _, longest := range []time.Duration{firstLevelTimeout + time.Second, time.Second} {
			began := time.Now()
			if openClient(t, n, sdk.Login{}); time.Since(began) > longest {
				t.Errorf("the session opened after %v, want at most %v", time.Since(began), longest)
			}
		}
	})
}

// An operator adds an account at the same moment, which needs no session. That request waits for the level too.
func TestFirstAccountWaitsForTheFoundingLevel(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openBeforeLevel(t)
		mustAccess(t, n, access.Request{Do: access.AddAccount, Name: "ada", Password: hashed(t, "ada", "her password")})
		if n.Level() != FeatureLevel {
			t.Errorf("the account was added at level %d", n.Level())
		}
	})
}

// foundersLog is a log that loses all proposals, and counts them.
type foundersLog struct {
	log
	level     uint64
	proposals atomic.Int64
	busy      atomic.Bool
}

func (l *foundersLog) FoundingLevel() uint64 { return l.level }

func (l *foundersLog) Propose([]byte) error {
	if l.busy.Load() {
		return replica.ErrBusy
	}
	l.proposals.Add(1)
	return nil
}

// A founder proposes the level after each election until the cluster has it, also as a follower. Other members never do.
func TestFounderRepeatsALostLevel(t *testing.T) {
	for founding, want := range map[uint64][]int64{0: {0, 0, 0, 0, 0}, feature.Floor: {0, 0, 0, 0, 0}, FeatureLevel: {1, 2, 2, 3, 3}} {
		synctest.Test(t, func(t *testing.T) {
			log := &foundersLog{level: founding}
			r := &levelRaiser{
				log: log, store: store.New(feed.Default()), proposer: &proposer{log: log}, leadership: newLeadership(nil), elected: make(signal, 1),
			}
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			r.store.Update(func(m *fsm.Machine) { m.Level = feature.Floor })
			go r.run(ctx)
			var got []int64
			after := func(d time.Duration) {
				time.Sleep(d)
				synctest.Wait()
				got = append(got, log.proposals.Load())
			}
			elect := func(ownTerm uint64) {
				r.leadership.ownTerm.Store(ownTerm)
				r.elected.send()
			}
			elect(2)
			after(0)
			elect(0)
			after(time.Minute)
			log.busy.Store(true)
			elect(4)
			after(0)
			log.busy.Store(false)
			after(time.Minute)
			r.store.Update(func(m *fsm.Machine) { m.Level = FeatureLevel })
			elect(5)
			after(time.Minute)
			if !slices.Equal(got, want) {
				t.Errorf("with the founding level %d the numbers of proposals are %v, want %v", founding, got, want)
			}
		})
	}
}

// oldMember is a member of a release that supports a feature level: a log with a machine that serves nobody, and that
// begins its term with no entry. Its peer port still names the level of this release in a greeting.
type oldMember struct {
	*replica.Log
	state *store.Store
}

type oldMachine struct {
	replica.Machine
	state *store.Store
}

func (o oldMachine) Apply(entries []replica.Entry) error {
	records, err := new(fsm.Decoder).Decode(entries)
	o.state.Update(func(m *fsm.Machine) {
		for i := 0; i < len(entries) && err == nil; i++ {
			count := len(entries[i].Records)
			err, records = m.Apply(&entries[i], records[:count]), records[count:]
		}
	})
	return err
}

func (oldMachine) Members([]cluster.Member) {}
func (oldMachine) Lead(uint64)              {}
func (oldMachine) Follow(string, uint64)    {}
func (oldMachine) Lost(error)               {}
func (oldMachine) Report(string, []byte)    {}

// oldCluster has three members that run an earlier release until the test upgrades them.
type oldCluster struct {
	*testCluster
	old [3]oldMember
}

// openOldCluster returns a cluster at a feature level below the floor, whose members have stopped.
func openOldCluster(t *testing.T, level feature.Level) *oldCluster {
	listeners, list := members(t, "n1", "n2", "n3")
	c := &oldCluster{testCluster: &testCluster{t: t, list: list, nodes: make([]*Node, 3)}}
	for i := range list {
		c.dirs = append(c.dirs, t.TempDir())
		c.startOld(i, 0, listeners[i]) // founders without a level note no founding level
	}
	raise := txn.Append(nil, &txn.Txn{Kind: txn.Raise, Level: uint64(level)})
	await(t, "the members have the level", func() bool {
		_ = c.old[0].Propose(raise)
		return !slices.ContainsFunc(c.old[:], func(o oldMember) bool { return o.state.Level() != level || !o.IsRecent() })
	})
	for i := range list {
		_ = c.old[i].Close()
	}
	return c
}

// startOld starts a member with a release that supports a feature level.
func (c *oldCluster) startOld(i int, supports uint64, listener net.Listener) {
	if listener == nil {
		listener = listenAt(c.t, c.list[i].Addr)
	}
	state := store.New(feed.Default())
	log, err := replica.Open(replica.Config{
		ID: c.list[i].ID, Dir: c.dirs[i], Members: c.list, Listener: listener, Level: supports, SegmentSize: 1 << 20, Stamp: state.ClockRecord,
	}, oldMachine{state: state})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = log.Close() })
	c.old[i] = oldMember{log, state}
}

func (c *oldCluster) config(i int) Config {
	return Config{ID: c.list[i].ID, Dir: c.dirs[i], Members: c.list, PeerListener: listenAt(c.t, c.list[i].Addr), SegmentSize: 1 << 20}
}

// awaitOldLeader waits until the first two members, which run an earlier release, have a leader.
func (c *oldCluster) awaitOldLeader() {
	await(c.t, "the old members have a leader", func() bool { return c.old[0].IsRecent() && c.old[1].IsRecent() })
}

// All members stop at an old level, and two of them start with this release. They serve without the third member. When
// that member returns with its old release, the others can still restart.
func TestUpgradedMajorityRaisesTheFloor(t *testing.T) {
	for level := feature.Level(feature.First); level < feature.Floor; level++ {
		simulate(t, func(t *testing.T) {
			c := openOldCluster(t, level)
			c.nodes[0], c.nodes[1] = openQuiet(t, c.config(0)), openQuiet(t, c.config(1))
			for _, n := range c.nodes[:2] {
				if err := n.mayAnswer(within(t), needAccounts); err == nil && n.Level() != feature.Floor {
					t.Errorf("%s answers at level %d", n.cfg.ID, n.Level())
				}
				if awaitServing(t, n); n.Level() != feature.Floor {
					t.Errorf("%s serves at level %d after level %d", n.cfg.ID, n.Level(), level)
				}
			}
			c.agree()
			c.startOld(2, feature.Floor-1, nil)
			c.stop(1)
			c.restart(1)
		})
	}
}

// The members run the release before, and the operator has never confirmed an upgrade. The first upgraded member has the
// old leader raise the level.
func TestFollowerRaisesTheFloorBeforeItServes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openOldCluster(t, 5)
		c.startOld(0, feature.Floor, nil)
		c.startOld(1, feature.Floor, nil)
		c.awaitOldLeader()
		n := openNode(t, c.config(2))
		if n.Level() != feature.Floor {
			t.Errorf("the member serves at level %d", n.Level())
		}
		openClient(t, n, sdk.Login{}).must(create("/a", ""))
	})
}

// A member is upgraded beside a member that is too old. It does not start, and the others keep their level.
func TestMemberDoesNotStartBesideAnOldMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openOldCluster(t, 5)
		c.startOld(0, feature.Floor, nil)
		c.startOld(1, feature.Floor-1, nil)
		c.awaitOldLeader()
		n, err := Open(c.config(2))
		if err == nil {
			_ = n.Close()
		}
		if !strings.Contains(fmt.Sprint(err), "n2: its release is too old") || !strings.Contains(err.Error(), feature.FloorRelease+" first") {
			t.Errorf("the start gives %v", err)
		}
		if time.Sleep(time.Minute); c.old[0].state.Level() != 5 {
			t.Errorf("the cluster has level %d", c.old[0].state.Level())
		}
	})
}

// A member restarts alone. Its log has reached the floor, so it serves read-only sessions, with or without a snapshot.
func TestRestartedMemberServesReadOnlySessionsAlone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		listeners, list := members(t, "n1", "n2")
		var nodes []*Node
		for i, m := range list {
			nodes = append(nodes, openQuiet(t, Config{ID: m.ID, Dir: t.TempDir(), Members: list, PeerListener: listeners[i]}))
		}
		awaitNewCluster(t, nodes)
		openClient(t, nodes[0], sdk.Login{}).must(create("/a", ""))
		if err := errors.Join(nodes[1].Close(), nodes[0].Close()); err != nil {
			t.Fatal(err)
		}
		n := openQuiet(t, Config{ID: "n1", Dir: nodes[0].cfg.Dir, Members: list, PeerListener: listenAt(t, list[0].Addr), ReadOnly: true})
		time.Sleep(2 * readOnlyWait)
		openClient(t, n, sdk.Login{ReadOnly: true}).must(get("/"))
	})
}

// A member of the last release could not apply these operations, so they must not reach the log.
func TestOperationsAboveTheFloorWaitForTheUpgrade(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.node.store.Update(func(m *fsm.Machine) { m.Level = feature.Floor }) // as after an upgrade
		ruby := w.as("ruby")
		for kind := range sdk.OpKind(1 << 16) {
			if kind.Info().Level > feature.Floor {
				ruby.gets(sdk.CodeUnimplemented, sdk.Op{Kind: kind, Path: "/apps/red"})
			}
		}
	})
}

// The old member starts after the upgraded member. That member then raises nothing and answers nobody, until the old
// member is upgraded too.
func TestMemberAnswersNobodyBelowTheFloor(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openOldCluster(t, 5)
		cfg := c.config(2)
		cfg.ReadOnly = true
		n := openQuiet(t, cfg)
		time.Sleep(2 * readOnlyWait)
		if _, err := n.Open(within(t), sdk.Login{ReadOnly: true}); !errors.Is(err, sdk.ErrNotServing) {
			t.Errorf("a read-only session: %v", err)
		}
		network, _ := networks.Load(t)
		host, _, _ := net.SplitHostPort(c.list[2].Addr)
		network.(*simnet.Network).Pause(host)
		c.startOld(0, feature.Floor, nil)
		c.startOld(1, feature.Floor-1, nil)
		c.awaitOldLeader()
		network.(*simnet.Network).Resume(host)
		await(t, "the member waits for the level", n.levels.waits.Load)
		time.Sleep(time.Minute)
		wantRefusals(t, n, needAccounts, sdk.ErrNotServing)
		if n.Level() != 5 {
			t.Errorf("the cluster has level %d", n.Level())
		}
		_ = c.old[1].Close()
		c.startOld(1, feature.Floor, nil)
		if awaitServing(t, n); n.Level() != feature.Floor {
			t.Errorf("the member serves at level %d", n.Level())
		}
	})
}
