package admit

import (
	"fmt"
	"sync"
	"time"
)

// A module may fail on the data of one client and judge that of all others. So a failure concerns only its own write. After
// maxFaults failures in a row the module may be one that fails whatever it gets: it is quarantined until it judges a write.
// Meanwhile the sessions on whose writes it has failed take turns, so that their failures take a tenth of a processor. Other
// sessions do not wait: clients that repeat bad writes must not lock them out.
const (
	maxFaults   = 16
	maxSuspects = 4096 // with so many, all sessions take turns
	restFactor  = 10   // times what the last failure took, from the beginning of one write to the next
	longestRest = 500 * time.Millisecond
	turnWait    = 2 * time.Second // a write whose turn comes later does not wait for it
)

// breaker keeps a module that fails and fails from taking this node's time.
type breaker struct {
	mu     sync.Mutex    // guards all below
	faults int           // since the module last judged a write
	next   time.Time     // when the module may run for one more write, in a quarantine
	rest   time.Duration // from one write to the next
	last   string        // fault, ever; it may quote a private node
	times  int           // that it was quarantined

	suspects map[int64]bool // sessions of the faults
}

// turn says how long a write waits until the module may run for it. The error says that this would take too long.
func (b *breaker) turn(session int64) (wait time.Duration, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.faults < maxFaults || !b.suspects[session] && len(b.suspects) < maxSuspects {
		return 0, nil
	}
	now := time.Now()
	if wait = max(b.next.Sub(now), 0); wait > turnWait {
		return 0, fmt.Errorf("the module is quarantined, because it failed on the last %d writes", b.faults)
	}
	b.next = now.Add(wait + b.rest)
	return wait, nil
}

// failed counts a failure that took so long, and reports whether to log that the module is quarantined for it: the 1st, 2nd,
// 4th, 8th … time, as a client that goes on sending bad data between the writes of others quarantines it again and again.
func (b *breaker) failed(session int64, took time.Duration, err error) (quarantined bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.suspects == nil {
		b.suspects = make(map[int64]bool)
	}
	if len(b.suspects) < maxSuspects {
		b.suspects[session] = true
	}
	b.last = err.Error()
	b.rest = min(restFactor*took, longestRest)
	if b.faults++; b.faults != maxFaults {
		return false
	}
	b.times++
	return b.logged()
}

func (b *breaker) logged() bool { return b.times&(b.times-1) == 0 }

// did ends the quarantine, as the module has judged a write. It reports whether to log that.
func (b *breaker) did() (released bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	released = b.faults >= maxFaults && b.logged()
	b.faults, b.next, b.suspects = 0, time.Time{}, nil
	return released
}

// tell says when a quarantined module may run again, zero for one that is not, and what failed last.
func (b *breaker) tell(now time.Time) (until time.Time, last string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.faults >= maxFaults {
		until = now.Add(max(b.next.Sub(now), 0))
	}
	return until, b.last
}
