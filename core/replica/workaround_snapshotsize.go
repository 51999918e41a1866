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
	due          signal // the entries have limit bytes; once for each snapshot
	reported     bool

	// replayed is the last index of the log when the node started. Before it the bytes make no snapshot due, which would
	// delay the start and be outdated at once.
	replayed uint64
}

func newLogSize(limit int) logSize { return logSize{limit: limit, due: make(signal, 1)} }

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
	s.due.send()
}

// fitting returns how many entries like the counted entries have limit bytes. It returns 0 if it has counted none.
func (s *logSize) fitting() uint64 {
	if s.bytes == 0 || s.bytes >= s.limit {
		return s.entries
	}
	return s.entries * uint64(s.limit) / uint64(s.bytes)
}

// keepLog sets the number of entries that stay behind the next snapshot.
func (r *raftNode) keepLog(entries uint64) {
	if err := r.tune(func(c *raft.ReloadableConfig) { c.TrailingLogs = entries }); err != nil {
		r.logger.Warn("the log is kept longer than necessary", "error", err)
	}
}

// snapshotByBytes writes a snapshot whenever the log has grown by its limit. It runs until ctx ends.
func (r *raftNode) snapshotByBytes(ctx context.Context, f *fsm) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.early.caughtUp:
		case <-f.size.due:
		}
		if err := r.writeSnapshot(); err != nil && ctx.Err() == nil {
			r.logger.Warn("no snapshot was written, so the log keeps growing", "error", err)
		}
	}
}
