package gate

import "time"

const (
	minWindow = 32 * smallWrite  // cost that all parties together may have in flight, however fast the log is
	maxWindow = 512 * smallWrite // the same, however slow it is

	probeEvery  = 10 * time.Second       // by the wall clock, so that the members probe together
	probeLength = 300 * time.Millisecond // of these probes
	firstProbe  = time.Second            // it also has to outlast what a flood had in flight when the parties began to compete
)

// window finds how much the parties may have in flight together: what a rate needs on a log without a queue. A cluster
// that cannot reach the rate gets only as much as lets its own rate grow.
//
// A window that followed the times of writes under load would grow with the queue that it causes. So it is at its smallest
// now and then, and the fastest write since the probe before the last one counts. The zero value begins with a probe.
type window struct {
	began   time.Time        // the first call of advance
	reached float64          // cost a second that was applied lately, through all members
	open    bool             // no probe runs
	fastest [2]time.Duration // since the last probe began, and since the one before; 0: none
}

// written takes note of the time from the turn of a write to its outcome.
func (w *window) written(took time.Duration) {
	if w.fastest[0] == 0 || took < w.fastest[0] {
		w.fastest[0] = took
	}
}

// advance ends a period in which so much cost a second was applied. It begins or ends a probe.
func (w *window) advance(now time.Time, applied float64) {
	w.reached += (applied - w.reached) / 4
	if w.began.IsZero() {
		w.began = now
	}
	open := now.Sub(w.began) >= firstProbe && now.Sub(now.Truncate(probeEvery)) >= probeLength
	if w.open && !open {
		w.fastest = [2]time.Duration{0, w.fastest[0]}
	}
	w.open = open
}

// size returns the window for a rate. Under load a write waits for two entries.
func (w *window) size(rate float64) float64 {
	if !w.open {
		return minWindow
	}
	fastest := w.fastest[0]
	if before := w.fastest[1]; fastest == 0 || before != 0 && before < fastest {
		fastest = before
	}
	return min(max(fastest.Seconds()*min(2*rate, 3*w.reached), minWindow), maxWindow)
}
