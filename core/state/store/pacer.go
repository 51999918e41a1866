package store

import (
	"io"
	"sync"
	"time"
)

// pacer is the lock and the output of a snapshot, which reads the state in short parts. One goroutine uses it.
//
// Normally the snapshot rests about as long as it works. On two processors, a goroutine that wakes up while both are busy
// waits until the operating system frees one, which can take four milliseconds.
//
// An urgent snapshot that is far behind the writes does not rest. It keeps the lock for several parts, because it would wait
// for a batch of writes before each. It buffers their output, and writes it after it has released the lock.
type pacer struct {
	lock   sync.Locker
	out    io.Writer
	behind func() int64 // returns how many writes were applied since the snapshot began
	urgent bool

	rested   time.Time // when the last rest ended
	lockedAt time.Time // zero while the pacer does not hold the lock
	buffer   []byte
}

const (
	// timeSlice is how long a snapshot works before it rests, how long it rests, and how long it keeps the lock.
	timeSlice = time.Millisecond
	// farBehind is the number of writes after which a snapshot hurries. So many small writes make the next snapshot due,
	// and a restart would have to apply all of them again.
	farBehind = 1 << 18
	// maxBuffered is the number of bytes after which a snapshot releases the lock and writes.
	maxBuffered = 512 << 10
)

// Lock implements fsm.Locker.
func (p *pacer) Lock() {
	if p.lockedAt.IsZero() {
		p.rest()
		p.lock.Lock()
		p.lockedAt = time.Now()
	}
}

// Unlock implements fsm.Locker. It may keep the lock.
func (p *pacer) Unlock() {
	if !p.urgent || p.behind() < farBehind || time.Since(p.lockedAt) >= timeSlice {
		p.Done()
	}
}

// Done implements fsm.Locker: it releases the lock if the pacer holds it. The next Write passes on the buffer.
func (p *pacer) Done() {
	if !p.lockedAt.IsZero() {
		p.lockedAt = time.Time{}
		p.lock.Unlock()
	}
}

func (p *pacer) rest() {
	if time.Since(p.rested) >= timeSlice && p.behind() < farBehind {
		time.Sleep(timeSlice)
		p.rested = time.Now()
	}
}

// Write implements io.Writer. It never waits for the output while it holds the lock.
func (p *pacer) Write(b []byte) (int, error) {
	if !p.lockedAt.IsZero() && len(p.buffer) < maxBuffered {
		p.buffer = append(p.buffer, b...)
		return len(b), nil
	}
	p.Done()
	p.rest()
	if len(p.buffer) > 0 {
		if _, err := p.out.Write(p.buffer); err != nil {
			return 0, err
		}
		p.buffer = p.buffer[:0]
	}
	return p.out.Write(b)
}
