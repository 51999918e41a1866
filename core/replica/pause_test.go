package replica

import (
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// A follower runs out of memory in the middle of the entries that it applies early. It has room again before raft passes
// them on, and applies each of them once.
func TestHaltDuringEarlyApplyRepeatsNothing(t *testing.T) {
	m, full := new(testMachine), true
	f := &fsm{machine: m, logger: slog.New(slog.DiscardHandler), transport: new(peer.Transport), halt: halt{changed: func(error) {}}}
	f.unapplied.overfull = func() bool { return full && len(m.records) >= manyRecords }
	logs := []*raft.Log{
		{Index: 1, Term: 1, Data: packed(1, 10, slices.Repeat([]string{"early"}, manyRecords)...)},
		{Index: 2, Term: 1, Data: packed(1, 10, "late")},
	}
	f.applyAhead(logs)
	full = false
	must(t, f.continueFromDisk(nil, nil))
	if f.ApplyBatch(logs); len(m.records) != manyRecords+1 {
		t.Errorf("%d records are applied, want %d", len(m.records), manyRecords+1)
	}
}

// fullTable is a disk on a machine that has no file descriptor left.
type fullTable struct {
	*disktest.Disk
	full atomic.Bool
}

// Create implements types.VFS.
func (f *fullTable) Create(dir, name string, size uint64) (types.WritableFile, error) {
	if f.full.Load() {
		return nil, syscall.ENFILE
	}
	return f.Disk.Create(dir, name, size)
}

// A node whose log has no descriptor for the next file, and gets none, says that its process has to be restarted.
func TestLastingShortageAsksForRestart(t *testing.T) {
	t.Parallel()
	d, asked := &fullTable{Disk: disktest.New()}, make(chan error, 2)
	tune := func(c *Config) { c.Disk, c.OnShortage = d, func(err error) { asked <- err } }
	inBubble(t, 1, tune, func(t *testing.T, c *testNodes) {
		n := c.nodes[0]
		n.propose(t, "before")
		d.full.Store(true)
		for n.log.Propose([]byte(strings.Repeat("x", 1000))) == nil {
			c.settle()
		}
		if err := <-asked; !disk.IsShortage(err) {
			t.Errorf("asked for a restart because of %v", err)
		}
		if len(asked) > 0 {
			t.Error("asked twice")
		}
	})
}
