package capacity

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/replica/batch"
)

const (
	smallRecord = 256                    // bytes below which a record is not counted: sessions bound the number of records
	shortRecord = 64 << 10               // bytes up to which a record does not wait for large ones
	largeRecord = 8 << 20                // bytes above which a record is large
	recordHead  = 128                    // bytes by which a record is recognized: they hold its session and its number
	recordLife  = 30 * time.Second       // after which a record that has not come back no longer counts
	placeLife   = 200 * time.Millisecond // for which a place is kept for a caller that has waited
)

// Window bounds the bytes of the records that a member has proposed and not yet applied. Each of them is in memory several
// times, on every member. The log has such a bound too, which is too large for a small server. Callers that wait get their
// turns in order, so that a bulk load does not starve other clients. The zero value has no bound.
type Window struct {
	size atomic.Int64 // 0: no bound
	used atomic.Bool  // places is not empty

	mu      sync.Mutex       // guards all below
	places  map[uint64]place // by the key of the record
	bytes   int64            // of all places
	large   int64            // the part of bytes that large records take
	waiting []waiter         // the oldest first; empty while bytes is below size
}

// place is the part of the window that a record takes.
type place struct {
	bytes int64
	until time.Time
}

type waiter struct {
	key   uint64
	bytes int64
	room  chan struct{}
}

var seed = maphash.MakeSeed()

func keyOf(record []byte) uint64 { return maphash.Bytes(seed, record[:recordHead]) }

// Fit sets the bound to a thirty-second of a member's memory limit. Without a small limit, the log's bound is enough.
func (w *Window) Fit(limit int64) {
	size := limit / 32
	if size >= batch.MaxQueued {
		size = 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.size.Store(size)
	w.admit()
}

// Enter counts a record and returns nil. If the window is full, it returns a channel that is closed when the caller should
// try again. A window that is not full takes a record of any size.
func (w *Window) Enter(record []byte) (room <-chan struct{}) {
	if len(record) < smallRecord || w.size.Load() == 0 {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	key := keyOf(record)
	passes := len(record) <= shortRecord && w.bytes-w.large < w.size.Load() // or its client's pings would wait unread
	if _, kept := w.places[key]; !kept && w.isFull() && !passes {
		room := make(chan struct{})
		w.waiting = append(w.waiting, waiter{key, int64(len(record)), room})
		return room
	}
	w.take(key, int64(len(record)), recordLife)
	return nil
}

// Leave ends the count of records that were applied, or that the log did not take. It ignores those of other members.
func (w *Window) Leave(records ...[]byte) {
	if !w.used.Load() {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, record := range records {
		if len(record) >= smallRecord {
			w.free(keyOf(record))
		}
	}
	w.admit()
}

// Expire frees old places. Their callers are gone, or their records were lost without notice.
func (w *Window) Expire(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for key, p := range w.places {
		if !now.Before(p.until) {
			w.free(key)
		}
	}
	w.admit()
}

// Clear frees all places, because the records will not come back: they are lost, or part of a loaded snapshot.
func (w *Window) Clear() { w.Expire(time.Now().Add(recordLife)) }

// Dismiss wakes all callers that wait, and keeps no places for them: most of their writes will be refused.
func (w *Window) Dismiss() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, next := range w.waiting {
		close(next.room)
	}
	w.waiting = nil
}

// admit gives places to the callers that have waited longest, until the window is full. The caller holds mu, as for the
// methods below.
func (w *Window) admit() {
	for len(w.waiting) > 0 && !w.isFull() {
		next := w.waiting[0]
		w.waiting = w.waiting[1:]
		w.take(next.key, next.bytes, placeLife)
		close(next.room)
	}
}

func (w *Window) isFull() bool {
	size := w.size.Load()
	return size > 0 && w.bytes >= size
}

func (w *Window) take(key uint64, bytes int64, life time.Duration) {
	if w.places == nil {
		w.places = make(map[uint64]place)
	}
	w.free(key)
	if w.bytes += bytes; bytes > largeRecord {
		w.large += bytes
	}
	w.places[key] = place{bytes, time.Now().Add(life)}
	w.used.Store(true)
}

func (w *Window) free(key uint64) {
	if p, ok := w.places[key]; ok {
		if w.bytes -= p.bytes; p.bytes > largeRecord {
			w.large -= p.bytes
		}
		delete(w.places, key)
		w.used.Store(len(w.places) > 0)
	}
}
