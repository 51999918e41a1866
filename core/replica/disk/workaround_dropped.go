package disk

import (
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Workaround: after hashicorp/raft has installed a snapshot and deleted the log, it still remembers where the log ended. If
// that was behind the snapshot, it wants to compare the leader's next entries with the deleted ones, cannot read those, and
// refuses the message (hashicorp/raft, issue 697). So until the next append the store answers with entries of term 0. They
// differ from every entry of a leader, and raft replaces them.
//
// Without it such a follower gets no entries until it is restarted. Delete this file when raft forgets the deleted log.

// droppedEntries are the entries behind the newest snapshot that were deleted with the whole log.
type droppedEntries struct{ span atomic.Pointer[indexSpan] }

// indexSpan includes both ends.
type indexSpan struct{ first, last uint64 }

func (d *droppedEntries) set(first, last uint64) { d.span.Store(&indexSpan{first, last}) }

func (d *droppedEntries) clear() { d.span.Store(nil) }

// get fills in an entry of term 0, and reports whether the index is that of a dropped entry.
func (d *droppedEntries) get(index uint64, entry *raft.Log) bool {
	span := d.span.Load()
	if span == nil || index < span.first || index > span.last {
		return false
	}
	*entry = raft.Log{Index: index, Type: raft.LogNoop}
	return true
}
