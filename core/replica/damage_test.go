package replica

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/core/replica/internal/entrysum"
	"github.com/grove-coordination/grove/core/replica/simnet"
)

// harm damages a data folder.
type harm func(dir string) error

// flip changes a bit at the end of a text, wherever a file of a pattern has it.
func flip(pattern, text string) harm {
	return func(dir string) error {
		names, err := filepath.Glob(filepath.Join(dir, pattern))
		missing := fmt.Errorf("no file named %s has %q", pattern, text)
		for _, name := range names {
			data, _ := os.ReadFile(name)
			if !bytes.Contains(data, []byte(text)) {
				continue
			}
			changed := []byte(text)
			changed[len(text)-1] ^= 1
			file, _ := os.OpenFile(name, os.O_WRONLY, 0) // the node may run, so the file keeps its length
			_, writeErr := file.Write(bytes.ReplaceAll(data, []byte(text), changed))
			err, missing = errors.Join(err, writeErr, file.Close()), nil
		}
		return errors.Join(err, missing)
	}
}

func removeAll(pattern string) harm {
	return func(dir string) error {
		names, err := filepath.Glob(filepath.Join(dir, pattern))
		for _, name := range names {
			err = errors.Join(err, os.RemoveAll(name))
		}
		return err
	}
}

// harms are the kinds of damage to a folder that fillNodes has made. After some a stopped node lacks records.
var harms = map[string]struct {
	harm
	loses bool
}{
	"an entry in the snapshot":    {flip("wal/*.wal", "record 05"), false},
	"an entry after the snapshot": {flip("wal/*.wal", "record 12"), true},
	"the last entry":              {flip("wal/*.wal", "record 15"), true},
	"the state":                   {flip("snapshots/*/state.bin", "grovsnp"), true},
	"the metadata":                {flip("snapshots/*/meta.json", `"ConfigurationIndex":1`), true},
	"all snapshots":               {removeAll("snapshots"), true},
	"all log files":               {removeAll("wal/*.wal"), true},
	"the term":                    {flip("wal/wal-meta.db", "CurrentTerm"), false},
	"the vote's copy":             {flip("wal/wal-meta.copy", "GroveVote"), false},
	"the cluster's id":            {func(dir string) error { return os.WriteFile(filepath.Join(dir, "cluster.id"), []byte("x"), 0o600) }, false},
}

func keepSomeLog(c *Config) { c.TrailingLogs, c.ScrubInterval = 7, time.Minute }

// fillNodes gives all running nodes a snapshot of 10 records, and 5 more in the log.
func fillNodes(t *testing.T, c *testNodes) []string {
	t.Helper()
	leader, _ := c.leader()
	for i := 1; i <= 15; i++ {
		leader.propose(t, fmt.Sprintf("record %02d", i))
		pass(time.Second) // an entry for each
		for _, n := range c.running() {
			if i == 10 {
				must(t, n.log.Snapshot())
			}
		}
	}
	return c.same()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func checkRepaired(t *testing.T, n *testNode) {
	t.Helper()
	if report := n.log.Integrity(); report.Found == 0 || len(report.Unrepaired) > 0 {
		t.Errorf("%s: %+v, want damage that is repaired", n.cfg.ID, report)
	}
}

// checkCanLead hands the leadership to a node. Raft reports success as soon as the old leader has stepped down.
func checkCanLead(t *testing.T, c *testNodes, n *testNode) {
	t.Helper()
	c.makeLeader(n)
	if leader, _ := c.leader(); leader != n {
		t.Fatalf("%s leads, want %s", leader.cfg.ID, n.cfg.ID)
	}
}

func checkRecords(t *testing.T, c *testNodes, want []string) {
	t.Helper()
	if got := c.same(); !slices.Equal(got, want) {
		t.Errorf("%s, want %s", summary(got), summary(want))
	}
}

// A single node is killed, and its folder is damaged. It starts with all records, or refuses and says how to go on.
func TestStoppedSingleNodeIsDamaged(t *testing.T) {
	t.Parallel()
	for name, test := range harms {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 1, keepSomeLog, func(t *testing.T, c *testNodes) {
				want, n := fillNodes(t, c), c.nodes[0]
				c.kill(n)
				must(t, test.harm(n.cfg.Dir))
				switch err := c.open(n); {
				case test.loses != (err != nil):
					t.Fatalf("opened with %v", err)
				case err == nil:
					checkRecords(t, c, want)
					checkRepaired(t, n)
				case !errors.Is(err, disk.ErrDamaged) || !strings.Contains(err.Error(), "--salvage"):
					t.Errorf("refused with %v", err)
				}
			})
		})
	}
}

// A follower is stopped, and its folder is damaged. The leader is killed. The follower starts, gives its vote to the
// third node, gets the records from it, and can lead later.
func TestStoppedMemberIsDamaged(t *testing.T) {
	t.Parallel()
	for name, test := range harms {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 3, keepSomeLog, func(t *testing.T, c *testNodes) {
				n, others := c.leader() // only a node that has led is sure to have stored a vote
				leader := others[0]
				checkCanLead(t, c, leader)
				want := fillNodes(t, c)
				c.stop(n)
				c.kill(leader)
				must(t, test.harm(n.cfg.Dir))
				c.start(n)
				checkRecords(t, c, want)
				checkRepaired(t, n)
				checkCanLead(t, c, n)
			})
		})
	}
}

// A follower has lost its log files and the note of their end, so it cannot tell what it had. The leader's log is the
// measure.
func TestMemberThatKnowsNoEndAsksTheLeader(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, keepSomeLog, func(t *testing.T, c *testNodes) {
		want := fillNodes(t, c)
		_, followers := c.leader()
		n := followers[0]
		c.kill(n)
		must(t, errors.Join(removeAll("wal/*.wal")(n.cfg.Dir), removeAll("wal/wal-end")(n.cfg.Dir)))
		c.start(n)
		checkRecords(t, c, want)
		checkRepaired(t, n)
	})
}

// The folder of a running node is damaged. The scrub finds it, and the node repairs it: after a kill it starts alone.
func TestScrubRepairsARunningNode(t *testing.T) {
	t.Parallel()
	for name, test := range harms {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 1, keepSomeLog, func(t *testing.T, c *testNodes) {
				want, n := fillNodes(t, c), c.nodes[0]
				must(t, test.harm(n.cfg.Dir))
				pass(2 * time.Minute)
				checkRepaired(t, n)
				c.kill(n)
				c.start(n)
				checkRecords(t, c, want)
			})
		})
	}
}

// A follower is away while the leader's folder is damaged. It gets the right records, and no scrub has helped.
func TestLeaderPassesNoDamageOn(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		harm
		trailing uint64
		fileSize int
	}{
		"an entry":     {flip("wal/*.wal", "record 12"), 100, 16 << 10},
		"the state":    {harms["the state"].harm, 1, 256},
		"the metadata": {harms["the metadata"].harm, 1, 256},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 3, func(c *Config) { c.TrailingLogs, c.SegmentSize = test.trailing, test.fileSize }, func(t *testing.T, c *testNodes) {
				_, followers := c.leader()
				c.kill(followers[0])
				want := fillNodes(t, c)
				leader, _ := c.leader()
				must(t, leader.log.store.DeleteRange(0, 0)) // deletes nothing, and empties the cache
				must(t, test.harm(leader.cfg.Dir))
				c.start(followers[0])
				checkRecords(t, c, want)
				checkRepaired(t, leader)
			})
		})
	}
}

// Only the leader and one follower have a committed record, and the follower loses it. While the leader is down, the
// follower refuses to start and keeps its folder. It starts when the leader is back, and is cut off before it has copied
// anything. It must not help the third node to win then, also not after a restart.
func TestDamagedMemberElectsNoLeaderThatLacksItsEntries(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		damaged, behind := followers[0], followers[1]
		c.kill(behind)
		leader.propose(t, "acknowledged")
		want := c.same()
		c.kill(damaged)
		c.kill(leader)
		must(t, flip("wal/*.wal", "acknowledged")(damaged.cfg.Dir))
		c.start(behind)
		if err := c.open(damaged); !errors.Is(err, disk.ErrDamaged) || !strings.Contains(err.Error(), "no other member") {
			t.Fatalf("opened with %v", err)
		}
		c.kill(behind)
		c.start(leader)
		c.net.CutDialed(leader.cfg.ID, damaged.cfg.ID)
		c.start(damaged)
		c.kill(leader)
		c.kill(damaged)
		c.start(damaged)
		c.start(behind)
		c.settle()
		if got := c.describe(); strings.Contains(got, "has a leader") || !strings.Contains(got, errLostEntries.Error()) {
			t.Fatal(got)
		}
		c.net.Heal()
		c.start(leader)
		checkRecords(t, c, want)
		checkCanLead(t, c, damaged)
	})
}

// A member has lost entries, and copies the leader's state beside raft, as a paused member does. Raft still has the short
// log, so the member goes on voting by what it had.
func TestCopiedStateEndsNoLoss(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, keepSomeLog, func(t *testing.T, c *testNodes) {
		fillNodes(t, c)
		leader, followers := c.leader()
		n := followers[0]
		c.kill(n)
		must(t, harms["the last entry"].harm(n.cfg.Dir))
		c.net.CutDialed(leader.cfg.ID, n.cfg.ID)
		c.start(n)
		must(t, leader.log.Snapshot())
		list, err := leader.log.store.Snapshots().List()
		must(t, err)
		meta, content, err := leader.log.store.Snapshots().Open(list[0].ID)
		must(t, err)
		must(t, errors.Join(n.log.copier.storeSnapshot(meta, content), content.Close()))
		if lacksEntries(n.log.store) == nil {
			t.Error("the member has forgotten its loss")
		}
	})
}

// All members are killed, and each loses another entry. They start at the same time, and fill each other's gaps. If all
// have lost the same entry, all refuse.
func TestMembersFillEachOthersGaps(t *testing.T) {
	t.Parallel()
	for _, lost := range [][]int{{11, 13, 15}, {12, 12, 13}, {14, 14, 14}} {
		inBubble(t, 3, keepSomeLog, func(t *testing.T, c *testNodes) {
			want := fillNodes(t, c)
			for _, n := range c.nodes {
				c.kill(n)
			}
			refusals := make(chan error)
			for i, n := range c.nodes {
				must(t, flip("wal/*.wal", fmt.Sprint("record ", lost[i]))(n.cfg.Dir))
				go func() { refusals <- c.open(n) }()
			}
			var refusal error
			if lost[0] == lost[2] {
				refusal = disk.ErrDamaged
			}
			for range c.nodes {
				if err := <-refusals; !errors.Is(err, refusal) {
					t.Errorf("entries %v are lost: opened with %v", lost, err)
				}
			}
			if refusal == nil {
				checkRecords(t, c, want)
			}
		})
	}
}

// The founder of a cluster that has grown loses the entries from the first record on. What is left names it as the only
// voter. It does not elect itself by that list.
func TestDamagedFounderDoesNotLeadAlone(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		founder := c.nodes[0]
		founder.propose(t, "alone")
		for _, id := range []string{"n2", "n3"} {
			n := c.add(id)
			n.cfg.Join = []string{simnet.Addr("n1")}
			c.start(n)
			c.settle()
		}
		c.stop(founder)
		c.settle()
		leader, _ := c.leader()
		term := leader.log.Status().Term
		must(t, flip("wal/*.wal", "alone")(founder.cfg.Dir))
		c.net.CutDialed(leader.cfg.ID, "n1")
		c.start(founder)
		c.settle()
		c.net.Heal()
		checkRecords(t, c, []string{"alone"})
		if now := founder.log.Status().Term; now != term {
			t.Errorf("the founder has disturbed the leader: term %d, and before %d", now, term)
		}
	})
}

// An entry is damaged between the start of a node and its commit. The node applies nothing wrong and asks for a restart,
// which repairs it.
func TestDamagedEntryBeforeApplyAsksForARestart(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, keepSomeLog, func(t *testing.T, c *testNodes) {
		want := fillNodes(t, c)
		_, followers := c.leader()
		n, asked := followers[0], make(chan error, 1)
		c.kill(n)
		n.cfg.OnShortage = func(err error) { asked <- err }
		for _, other := range c.running() {
			c.net.Cut(n.cfg.ID, other.cfg.ID)
		}
		c.start(n)
		must(t, flip("wal/*.wal", "record 12")(n.cfg.Dir))
		c.net.Heal()
		c.settle()
		if got := n.state(); len(asked) == 0 || !errors.Is(<-asked, disk.ErrDamaged) || len(got) > 11 {
			t.Fatalf("the node has %s, and %v", summary(got), n.log.Status().DiskError)
		}
		c.kill(n)
		c.start(n)
		checkRecords(t, c, want)
	})
}

// A bit of an entry changes in a follower's memory after it has arrived. The follower writes and applies nothing wrong.
func TestEntryThatChangesInMemoryIsNotUsed(t *testing.T) {
	t.Parallel()
	entry := &raft.Log{Index: 1, Term: 1, Data: []byte("data")}
	entrysum.Add(entry, entrysum.Plain)
	entry.Data[0] ^= 1
	if _, err := new(fsm).unpack(entry); !errors.Is(err, ErrStateDiffers) {
		t.Errorf("before Apply: %v", err)
	}
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		to, status := followers[0].cfg.ID, leader.log.Status()
		entry.Index, entry.Term = status.LastIndex+1, status.Term
		request := raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: status.Term,
			PrevLogEntry: status.LastIndex, PrevLogTerm: status.Term, Entries: []*raft.Log{entry},
		}
		err := leader.log.transport.AppendEntries(raft.ServerID(to), raft.ServerAddress(simnet.Addr(to)), &request, new(raft.AppendEntriesResponse))
		if got := followers[0].log.Status(); err == nil || got.LastIndex != status.LastIndex || got.DiskError != nil {
			t.Errorf("the follower has answered %v, and has the status %+v", err, got)
		}
	})
}

// stoppedNode is a node that was stopped with a snapshot of 20 records and a log of 30.
func stoppedNode(t *testing.T, c *testNodes) *testNode {
	t.Helper()
	n := c.nodes[0]
	for i := range 30 {
		n.propose(t, fmt.Sprintf("%01000d", i))
		c.settle() // an entry for each
		if i == 19 {
			if err := n.log.Snapshot(); err != nil {
				t.Fatal(err)
			}
		}
	}
	c.stop(n)
	return n
}

func keepNoLog(c *Config) { c.TrailingLogs = 1 }

// A node whose log or snapshots are missing or damaged does not start, also not at the second attempt, and says what to do:
// with less than it acknowledged, its vote could make the cluster lose records.
func TestDamagedDataIsRefused(t *testing.T) {
	t.Parallel()
	remove := func(pattern string) func(string) error {
		return func(dir string) error {
			names, _ := filepath.Glob(filepath.Join(dir, pattern))
			if len(names) == 0 {
				return fmt.Errorf("no file is named %s", pattern)
			}
			return os.RemoveAll(names[0])
		}
	}
	overwrite := func(pattern string, at int64) func(string) error {
		return func(dir string) error {
			names, _ := filepath.Glob(filepath.Join(dir, pattern))
			f, err := os.OpenFile(names[0], os.O_RDWR, 0)
			if err != nil {
				return err
			}
			_, err = f.WriteAt([]byte("damage"), at)
			return errors.Join(err, f.Close())
		}
	}
	for name, damage := range map[string]func(dir string) error{
		"the log is missing":                     remove("wal"),
		"the log behind the snapshot is damaged": overwrite("wal/*.wal", 8000),
		"no snapshot, and the log begins later":  remove("snapshots"),
		"the only snapshot is damaged":           overwrite("snapshots/*/state.bin", 20),
		"the description of the snapshot is cut": overwrite("snapshots/*/meta.json", 0),
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 1, keepNoLog, func(t *testing.T, c *testNodes) {
				n := stoppedNode(t, c)
				if err := damage(n.cfg.Dir); err != nil {
					t.Fatal(err)
				}
				for range 2 {
					if err := c.open(n); !errors.Is(err, disk.ErrDamaged) || !strings.Contains(err.Error(), "grove member remove") {
						t.Errorf("opened with %v, want ErrDamaged and advice", err)
					}
				}
			})
		})
	}
}

// failures are the parts of a disk that can fail.
type failures struct {
	disk *disktest.Disk
	meta *disktest.MetaStore
}

// When any part of the disk of a single node fails, it applies nothing more, reports the error, and after a restart has
// everything that it had applied.
func TestDiskOfASingleNodeFails(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(failures){
		"a sync fails":               func(f failures) { f.disk.Fail(disktest.Sync) },
		"the disk is full":           func(f failures) { f.disk.Fail(disktest.Write) },
		"half of a write is stored":  func(f failures) { f.disk.FailWrites(50) },
		"the next file is not made":  func(f failures) { f.disk.Fail(disktest.Create) },
		"the list of files is stuck": func(f failures) { f.meta.Fail() },
	} {
		t.Run(name, func(t *testing.T) {
			f := failures{disktest.New(), new(disktest.MetaStore)}
			inBubble(t, 1, func(c *Config) { c.Disk, c.metaStore = f.disk, f.meta }, func(t *testing.T, c *testNodes) {
				n := c.nodes[0]
				n.propose(t, "kept")
				c.same()
				fail(f)
				for i := 0; n.log.Propose(fmt.Appendf(nil, "%01000d", i)) == nil && i < 1000; i++ { // until the next file is needed
					synctest.Wait()
				}
				c.settle()
				if s := n.log.Status(); s.DiskError == nil || s.Role != "shutdown" || s.Leader != "" {
					t.Fatalf("status %+v", s)
				}
				applied := n.state()
				c.kill(n)
				f.disk.PowerCut(0)
				n.cfg.metaStore = nil
				c.start(n)
				if got := c.same(); len(got) < len(applied) || !slices.Equal(got[:len(applied)], applied) || applied[0] != "kept" {
					t.Errorf("%d records were applied and %d remain", len(applied), len(got))
				}
			})
		})
	}
}

// The disk fails while a committed entry waits for a busy machine. Raft may forget that entry; the machine still hears that
// there is no leader, and the log can be closed.
func TestDiskFailsWhileTheMachineIsBusy(t *testing.T) {
	t.Parallel()
	for range 5 {
		fake := disktest.New()
		inBubble(t, 1, func(c *Config) { c.Disk = fake }, func(t *testing.T, c *testNodes) {
			n, busy := c.nodes[0], make(chan struct{})
			read(n.testMachine, func() bool { n.onApply = func(Entry) { <-busy }; return true })
			n.propose(t, "takes long")
			synctest.Wait()
			n.propose(t, "is committed")
			synctest.Wait()
			fake.Fail(disktest.Sync)
			n.propose(t, "fails")
			time.Sleep(time.Second)
			close(busy)
			c.settle()
			if got := lastOf(n, 1); !slices.Equal(got, []string{"no leader"}) {
				t.Errorf("the machine was told %q last", got)
			}
			c.stop(n)
		})
	}
}
