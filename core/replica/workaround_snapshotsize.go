package replica

import (
	"context"

	"github.com/hashicorp/raft"
)

// Workaround: raft takes a snapshot after a number of entries. Grove packs records, so 8192 entries can have a few kilobytes
// or several gigabytes.
//
// Without it the log can fill the disk, and a restart can take minutes. No issue of hashicorp/raft is known. Delete this
// file when raft can count bytes.

// logSize counts how much log a restart would have to apply again. The goroutine that applies entries owns everything but
// the channel.
type logSize struct {
	limit, bytes int
	entries      uint64
	due          chan uint64 // gets the number of entries when they have limit bytes, once for each snapshot. Of capacity one
	reported     bool

	// replayed is the last index of the log when the node started. Before it the bytes make no snapshot due, which would
	// delay the start and be outdated at once.
	replayed uint64
}

func newLogSize(limit int) logSize { return logSize{limit: limit, due: make(chan uint64, 1)} }

// reset is called when a snapshot was captured or restored.
func (s *logSize) reset() { s.bytes, s.entries, s.reported = 0, 0, false }

func (s *logSize) add(index uint64, bytes int) {
	if s.bytes < s.limit {
		s.bytes, s.entries = s.bytes+bytes, s.entries+1
	}
	if s.bytes < s.limit || s.reported || index < s.replayed {
		return
	}
	s.reported = true
	select {
	case s.due <- s.entries:
	default: // a snapshot is being written
	}
}

// snapshotByBytes writes a snapshot whenever the log has grown by its limit, and keeps about as much log behind it, but no
// more entries than trailing. It runs until ctx ends.
func (r *raftNode) snapshotByBytes(ctx context.Context, f *fsm, trailing uint64) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.early.caughtUp:
		case entries := <-f.size.due:
			if err := r.tune(func(c *raft.ReloadableConfig) { c.TrailingLogs = min(entries, trailing) }); err != nil {
				r.logger.Warn("the log is kept longer than necessary", "error", err)
			}
		}
		if err := r.writeSnapshot(); err != nil && ctx.Err() == nil {
			r.logger.Warn("no snapshot was written, so the log keeps growing", "error", err)
		}
	}
}
