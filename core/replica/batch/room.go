package batch

// Limits of the records that wait on a node to be replicated, in bytes.
const (
	MaxQueued = 64 << 20      // beyond that a record is refused
	Resume    = MaxQueued / 2 // when less waits, refused callers try again
)

// smallRecord is the size up to which a record may wait beyond MaxQueued.
const smallRecord = 64 << 10

// Fits reports whether a queue with so many bytes takes a record. A queue that is half empty takes any. One large record can
// then exceed MaxQueued, and must not keep out the small ones that open, resume and end sessions.
func Fits(queued, record int) bool {
	return queued < Resume || queued+record <= MaxQueued || record <= smallRecord && queued < Resume+MaxLargeRecord+MaxRecord
}

// Room tells callers whose record was refused when to try again. Its owner locks.
type Room struct {
	free chan struct{} // closed when there is room; nil: no caller waits
}

// Free is a closed channel, for callers that need not wait.
var Free = func() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// Wait gives a channel that the next call of Release closes.
func (r *Room) Wait() <-chan struct{} {
	if r.free == nil {
		r.free = make(chan struct{})
	}
	return r.free
}

// Release tells all waiting callers to try again.
func (r *Room) Release() {
	if r.free != nil {
		close(r.free)
		r.free = nil
	}
}
