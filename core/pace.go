package core

import (
	"io"
	"sync"
	"time"
)

// pace is the lock and the output of a snapshot, which reads the state in short stretches. One goroutine uses it.
//
// Normally the snapshot rests about as long as it works. On two processors, a goroutine that wakes up while both are busy
// waits until the operating system frees one, which can take four milliseconds.
//
// A snapshot that is far behind the writes does not rest. It keeps the lock for several stretches, because it would wait for
// a batch of writes before each. It collects their output, and writes it when it has released the lock.
type pace struct {
	state  sync.Locker
	out    io.Writer
	behind func() int64 // how many writes were applied since the snapshot began
	keeps  bool         // it may keep the lock; false for a backup or a digest, which shorten no restart

	rested    time.Time
	taken     time.Time // when it got the lock; zero while it does not hold it
	collected []byte
}

// stint is how long a snapshot works before it rests, how long it rests, and how long it keeps the lock.
const stint = time.Millisecond

// farBehind is the number of writes after which a snapshot hurries. So many small writes make the next snapshot due, and a
// restart would have to apply all of them again.
const farBehind = 1 << 18

// Lock implements tree.Locker.
func (p *pace) Lock() {
	if p.taken.IsZero() {
		p.rest()
		p.state.Lock()
		p.taken = time.Now()
	}
}

// Unlock implements tree.Locker. It may keep the lock, so the last stretch must be followed by release.
func (p *pace) Unlock() {
	if !p.keeps || p.behind() < farBehind || time.Since(p.taken) >= stint {
		p.release()
	}
}

// release releases the lock if it is held. The next Write passes on what was collected.
func (p *pace) release() {
	if !p.taken.IsZero() {
		p.taken = time.Time{}
		p.state.Unlock()
	}
}

func (p *pace) rest() {
	if time.Since(p.rested) >= stint && p.behind() < farBehind {
		time.Sleep(stint)
		p.rested = time.Now()
	}
}

// Write implements io.Writer. It never waits for the output while the lock is held.
func (p *pace) Write(b []byte) (int, error) {
	if !p.taken.IsZero() && len(p.collected) < maxCollected {
		p.collected = append(p.collected, b...)
		return len(b), nil
	}
	p.release()
	p.rest()
	if len(p.collected) > 0 {
		if _, err := p.out.Write(p.collected); err != nil {
			return 0, err
		}
		p.collected = p.collected[:0]
	}
	return p.out.Write(b)
}

// maxCollected is the number of bytes after which a snapshot releases the lock and writes.
const maxCollected = 512 << 10
