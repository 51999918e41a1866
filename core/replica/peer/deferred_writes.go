package peer

import "time"

// A commit needs only a majority. So in a series of small entries (deferred_notices.go), the leader may tell a follower
// whose ack came too late for the last commit to defer its disk write. That follower still gets and applies every entry at
// once, but writes and acknowledges several together. As ever, it acknowledges only what is on its disk.
//
// Commits get faster where members share a disk or processors. Elsewhere they can get slower, because the leader can no
// longer take the first of two acks. The leader measures which is the case (deferred_writes_trial.go).

const (
	// overdue is how long the leader waits for a commit before it asks for the deferred writes. A commit loses that much when
	// the other follower stalls.
	overdue = 2 * time.Millisecond

	// writeDelay is how long a follower defers a write if the leader has fallen silent.
	writeDelay = 20 * time.Millisecond

	// With the small entry that ends a deferral, the messages still fit into sendBuffer, and the follower's write into a block.
	maxDeferredEntries = 5
	maxDeferredBytes   = 2 << 10
)

// deferredMark is the content of the field Leader of an early append whose write the follower may defer; see noticeMark.
const deferredMark = "deferred append"

// deferral is what the leader knows about the deferred writes of one follower. earlyFollower.mu guards it.
type deferral struct {
	late    bool // the last commit was made without its ack
	entries int  // that it may still be holding back
	bytes   int  // of their data

	timer *time.Timer // calls askForWrite; nil until a write is deferred
}

// mayDefer reports whether the follower could defer the write of entries of a size. The caller holds mu.
func (f *earlyFollower) mayDefer(size int) bool {
	return f.extended && f.series.owed && f.deferral.late && size <= maxDeferredBytes/2
}

// deferWrite reports whether the follower defers the write of the next message. If not, it also writes all that it has held
// back. The caller holds mu.
func (f *earlyFollower) deferWrite(wanted bool, entries, size int) bool {
	d := &f.deferral
	d.entries, d.bytes = d.entries+entries, d.bytes+size
	if !wanted || d.entries > maxDeferredEntries || d.bytes > maxDeferredBytes {
		d.end()
		return false
	}
	if d.timer == nil {
		d.timer = time.AfterFunc(overdue, f.askForWrite)
	} else {
		d.timer.Reset(overdue)
	}
	return true
}

// askForWrite makes the follower write, because the others have not committed the last entry in time.
func (f *earlyFollower) askForWrite() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.deferral.entries > 0 {
		f.sendNotice()
	}
}

// end notes that the follower gets a message that makes it write: a notice, or entries that are not deferred.
func (d *deferral) end() { d.entries, d.bytes = 0, 0 }
