package replica

import (
	"context"
	"errors"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/internal/sleep"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/raftlog"
)

// A running node has everything that it has applied in memory. So it repairs a damaged snapshot or entry by itself: it
// writes a new snapshot, and deletes what that replaces. A follower that needs the deleted entries gets the snapshot.

const (
	scrubStep  = 1 << 20               // bytes that a scrub reads between two pauses
	scrubPause = 50 * time.Millisecond // so it reads 20 MiB a second at most

	maxRepairPause = time.Minute // between two attempts; the first pause is retryRepair
)

// scrubber looks for damage in the data folder, and repairs it. Its two goroutines end when the log is closed.
type scrubber struct {
	interval time.Duration // between two scrubs; 0: none
	raftlog  *raftlog.Logger
	raft     *raftNode
	upkeep   disk.Upkeep
}

// scrub reads the whole folder at intervals.
func (s scrubber) scrub(ctx context.Context) {
	unpaused := 0
	pause := func(bytes int) error {
		if unpaused += bytes; unpaused >= scrubStep {
			sleep.For(ctx, time.Duration(unpaused/scrubStep)*scrubPause)
			unpaused %= scrubStep
		}
		return ctx.Err()
	}
	for s.interval > 0 && sleep.For(ctx, s.interval) {
		if err := s.upkeep.Scrub(pause); err != nil && ctx.Err() == nil {
			s.raftlog.Logger.Warn("the scrub has not read the whole data folder", "error", err)
		}
	}
}

// repair removes the damage that a scrub or another read has found.
func (s scrubber) repair(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.upkeep.Found():
		}
		for pause := retryRepair; !s.tryRepair(ctx); pause = min(2*pause, maxRepairPause) {
			if !sleep.For(ctx, pause) {
				return
			}
		}
	}
}

// tryRepair writes a snapshot unless the newest one is enough, and reports whether all damage is gone.
func (s scrubber) tryRepair(ctx context.Context) bool {
	done, err := s.upkeep.Repair(s.raft.AppliedIndex())
	if !done && err == nil {
		if err = s.raft.writeSnapshot(); err == nil {
			done, err = s.upkeep.Repair(s.raft.AppliedIndex())
		}
	}
	if err != nil && ctx.Err() == nil {
		s.raftlog.WarnSometimes("scrub", "the damage in the data folder is not repaired yet", "error", err)
	}
	return done
}

// Integrity says which damage this node has found in its data folder.
func (l *Log) Integrity() disk.Integrity { return l.store.Upkeep().Integrity() }

// neededEntries is the log as raft reads it. No snapshot can replace a damaged entry that the node has not applied, and
// raft would panic on it. So the node leaves the cluster, and repairs the log when it starts again.
type neededEntries struct {
	*disk.Store
	end  func() raft.Future        // tells raft to shut down
	raft atomic.Pointer[raft.Raft] // nil while raft starts
}

// GetLog implements raft.LogStore. It ends the calling goroutine, which is one of raft's, at such an entry.
func (n *neededEntries) GetLog(index uint64, entry *raft.Log) error {
	err := n.Store.GetLog(index, entry)
	if r := n.raft.Load(); errors.Is(err, disk.ErrDamaged) && r != nil && index > r.AppliedIndex() {
		n.Upkeep().GiveUp(err)
		n.end()
		runtime.Goexit()
	}
	return err
}
