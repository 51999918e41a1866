package revisions

import (
	"context"
	"iter"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

const (
	// partBytes is about the memory of the events that a large revision holds at a time.
	partBytes = 128 << 10
	// largeBacklog is the size of the unwritten blocks at which a large revision waits for the disk.
	largeBacklog = 4 << 20
)

// largeRevision records in parts a transaction that has condensed effects or replaces much data. Its events can be larger
// than all data, so it writes them to disk as it goes. The caller holds the write lock of the state and Archive.mu.
type largeRevision struct {
	archive *Archive
	state   *fsm.State
	root    sdk.KeyRoot

	history *history // nil before the first effect
	at      position // of the first of the events
	events  []sdk.KeyEvent
	bytes   int  // of these
	failed  bool // the disk did not take the blocks
}

// record adds the events of the effects.
func (r *largeRevision) record(effects iter.Seq[*tree.Effect]) {
	one, previous := sdk.Transaction{Changes: make([]sdk.Change, 1)}, new(sdk.Previous)
	for e := range effects {
		if r.history == nil && !r.begin(e.Counted.Revision) {
			return
		}
		one.Changes[0], previous.Data = e.Change, e.Before.Data
		one.Changes[0].Previous = previous
		_, events := r.root.Events(&one)
		r.add(events)
	}
	if r.history != nil {
		r.addPart(true)
	}
}

// add takes the next events.
func (r *largeRevision) add(events []sdk.KeyEvent) {
	const eventBytes = 160
	for i, e := range events {
		if r.bytes >= partBytes {
			r.addPart(false)
		}
		r.events, r.bytes = append(r.events, e), r.bytes+eventBytes+len(e.Key.Key)+len(e.Key.Data)+previousBytes(events[i:i+1])
	}
}

// previousBytes returns the size of the values that events have replaced.
func previousBytes(events []sdk.KeyEvent) (bytes int) {
	for i := range events {
		if previous := events[i].Previous; previous != nil {
			bytes += len(previous.Data)
		}
	}
	return bytes
}

// begin finds the history, and reports whether that lacks the revision.
func (r *largeRevision) begin(revision int64) bool {
	r.archive.follow(r.state, r.root, revision-1)
	r.history, r.at = r.archive.roots[r.root], position{revision - 1, 0}
	return r.history != nil && r.history.revision < revision
}

// addPart moves the events into blocks. It releases Archive.mu while it writes these.
func (r *largeRevision) addPart(last bool) {
	k := r.archive
	filled := r.history.addPart(r.at, r.state.Zxid, r.events, last, k.blockSize)
	r.at.part += int64(len(r.events))
	r.events, r.bytes = r.events[:0], 0
	if !filled {
		return
	}
	_, size := r.history.backlog(k.blockSize)
	if size >= min(largeBacklog, maxBacklog/4*k.blockSize) && !r.failed && !k.folder.Failed() {
		k.mu.Unlock()
		r.failed = !k.flush(context.Background(), false)
		k.mu.Lock()
	}
	k.limitBacklog(r.history, r.state.Time)
}
