package replica

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
)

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

// A node starts from its snapshot and the log behind it.
func TestRestartFromASnapshot(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, keepNoLog, func(t *testing.T, c *testNodes) {
		n := stoppedNode(t, c)
		want := n.state()
		c.start(n)
		if got := c.same(); !slices.Equal(got, want) || n.restored != 1 {
			t.Errorf("%d records of %d after %d restored snapshots", len(got), len(want), n.restored)
		}
	})
}

// A log that grows by a number of bytes makes a snapshot, long before raft counts enough entries, and becomes short.
func TestBytesMakeASnapshot(t *testing.T) {
	t.Parallel()
	const records, size = 64, 16 << 10
	tune := func(c *Config) {
		c.SnapshotInterval, c.SnapshotBytes, c.SegmentSize, c.MaxEntry = time.Hour, 8*size, 64<<10, size
	}
	inBubble(t, 1, tune, func(t *testing.T, c *testNodes) {
		n := c.nodes[0]
		for range records {
			n.propose(t, strings.Repeat("x", size))
			c.settle()
		}
		if first, err := n.log.store.FirstIndex(); first < records/2 || err != nil {
			t.Errorf("the log still begins with entry %d, %v", first, err)
		}
		c.kill(n)
		c.start(n)
		if got := c.same(); len(got) != records || n.restored != 1 {
			t.Errorf("%d of %d records after %d restored snapshots", len(got), records, n.restored)
		}
	})
}

// A snapshot is due once when the log has grown by the limit, and again only after a snapshot.
func TestLogSize(t *testing.T) {
	s := newLogSize(100)
	for range 5 {
		s.add(1, 30)
	}
	<-s.due
	if got := s.fitting(); got != 4 {
		t.Errorf("due after %d entries, want 4", got)
	}
	for range 100 {
		s.add(1, 30)
	}
	if len(s.due) != 0 {
		t.Error("due again before a snapshot was captured")
	}
	s.reset()
	s.add(1, 100)
	if len(s.due) != 1 {
		t.Error("not due after the log has grown again")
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
