package backpressure

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// stallTimeout is how long a reader may read nothing before it stops slowing down writes.
const stallTimeout = time.Second

// Reader tracks the position of one reader of the change log.
type Reader struct {
	service  *Service
	name     string // unique in the cluster
	paths    []string
	kinds    []sdk.ChangeKind
	position atomic.Int64 // the zxid up to which it has read

	// Service.mu guards these.
	seen     int64     // the position at the last assessment
	progress time.Time // when an assessment last found that the position had moved; zero while the reader keeps up
	ceiling  int64     // the number of unread bytes at which writes wait; 0 while the reader keeps up or has stalled
}

// Advance records that the reader has read up to a zxid.
func (r *Reader) Advance(zxid int64) { r.position.Store(zxid) }

// Close ends the backpressure of this reader. Its last permit expires by itself.
func (r *Reader) Close() {
	s := r.service
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readers = slices.DeleteFunc(s.readers, func(other *Reader) bool { return other == r })
	s.signal() // to free what was retained for it
}

// assess returns the reader's next permit, or nil if it slows nothing, and whether it is behind.
//
// A reader that starts far behind, or returns from a stall, must not stop all writes until it has caught up. So its ceiling
// begins where it is, and sinks to the threshold by half of what it reads. The writers get the other half.
func (r *Reader) assess(last int64, bytesAfter func(zxid int64) int64, threshold int64, now time.Time) (p *permit, behind bool) {
	position := r.position.Load()
	unread := bytesAfter(position)
	read := bytesAfter(r.seen) - unread
	if position != r.seen || r.progress.IsZero() {
		r.seen, r.progress = position, now
	}
	switch {
	case unread <= threshold/2:
		r.progress, r.ceiling = time.Time{}, 0
		return nil, false
	case now.Sub(r.progress) >= stallTimeout:
		r.ceiling = 0
		return nil, true
	case r.ceiling == 0:
		r.ceiling = max(threshold, unread)
	default:
		r.ceiling = max(threshold, r.ceiling-read/2)
	}
	return &permit{Reader: r.name, After: last, Bytes: r.ceiling - unread, Paths: r.paths, Kinds: r.kinds}, true
}
