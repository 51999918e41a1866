package scheduler

import (
	"cmp"
	"time"
)

const (
	minWindow = 32 * SmallWrite // cost that all parties together may have in flight, however fast the log is
	maxWindow = 8 << 20         // the same, however slow it is

	probeEvery  = 10 * time.Second       // by the wall clock, so that the members probe together
	probeLength = 300 * time.Millisecond // of these probes
	firstProbe  = 500 * time.Millisecond // it also has to outlast what a flood had in flight when the parties began to compete

	flooredPeriods = 3 // see window.measure

	// A write may take stretch times as long as with the smallest window, plus slack. core/DESIGN.md has the curve.
	stretch = 1.25
	slack   = time.Millisecond
)

// window finds how much the parties may have in flight together: the rate that the cluster reaches, times the time that a
// write may take. While writes are faster, that is more than they had in flight, so the window and the rate grow. While they
// are slower, the window shrinks. All members see the same rate in the log, and so get similar windows.
//
// The time of a write under load includes the queue that the window causes. So a probe makes the window as small as possible
// now and then. The zero value begins with one.
type window struct {
	began   time.Time // the end of the first period in which a write waited
	open    bool      // no probe runs
	due     bool      // the clock is within the time of a probe
	reached float64   // cost a second that was applied lately, through all members

	took   time.Duration // by the writes of this period together
	writes int

	fastest lowest        // of a write
	mean    lowest        // of the writes of a period in which the window was full
	own     delays        // of the last period
	base    time.Duration // from which the window follows; 0: none
	floored int           // periods in a row in which the smallest window was full outside a probe
}

// delays has the times of writes at one member. Members send it in JSON.
type delays struct {
	Fastest time.Duration `json:"fastest,omitempty"` // of any recent write
	Base    time.Duration `json:"base,omitempty"`    // of a write when the log is busy and has no queue; 0 unless writes wait
}

// lowest has the lowest time since the last probe began, and the lowest before. Zero stands for none.
type lowest [2]time.Duration

// least returns the lower one of two times, of which zero stands for none.
func least(a, b time.Duration) time.Duration { return min(cmp.Or(a, b), cmp.Or(b, a)) }

func (l *lowest) add(took time.Duration) { l[0] = least(l[0], took) }
func (l *lowest) get() time.Duration     { return least(l[0], l[1]) }
func (l *lowest) age()                   { *l = lowest{0, cmp.Or(l[0], l[1])} }

// load describes a period.
type load struct {
	rate   float64  // cost a second that was applied
	full   bool     // a write has waited for its window at this member
	hungry bool     // a party is hungry at any member
	others []delays // of the other members
}

// written takes note of the time from the turn of a write to its outcome.
func (w *window) written(took time.Duration) {
	w.took += took
	w.writes++
	w.fastest.add(took)
}

// advance ends a period.
func (w *window) advance(now time.Time, l load) {
	limited := l.hungry // by the log, and not by the clients
	if w.writes > 0 {
		mean := w.took / time.Duration(w.writes)
		limited = limited || w.isQueued(mean, l)
		if l.full {
			w.measure(mean)
		}
		if w.isOverrun(mean, l) {
			w.open, w.began = false, now
			w.fastest.age()
			w.mean.age()
		}
	}
	w.took, w.writes = 0, 0
	if l.rate > w.reached || limited && w.open { // a lower rate says nothing while the clients or a probe cause it
		w.reached += (l.rate - w.reached) / 2
	}
	w.agree(l)
	w.probe(now, l.hungry || l.full)
}

// isQueued reports whether many writes take longer than they may. Nobody needs to be hungry then: the window may stem from
// an earlier load whose writes were cheaper.
func (w *window) isQueued(mean time.Duration, l load) bool {
	return w.base > 0 && mean.Seconds() > w.allowed() && l.rate*mean.Seconds() > minWindow
}

// isOverrun reports whether many parties fill the log together. While none is hungry, each has the whole window, so only a
// probe makes them divide it.
func (w *window) isOverrun(mean time.Duration, l load) bool {
	return w.open && w.base > 0 && !l.hungry && l.rate*mean.Seconds() > 2*w.size()
}

// measure takes the mean time of a period in which the window was full. A window that stays at its smallest is as good as a
// probe: the log has become slower, for example because a near member has failed.
func (w *window) measure(mean time.Duration) {
	w.floored++
	if !w.open || w.size() > minWindow {
		w.floored = 0
	}
	if w.floored >= flooredPeriods {
		w.floored, w.mean, w.fastest = 0, lowest{}, lowest{}
	}
	w.mean.add(mean)
}

// agree finds the base of this member. It counts at least the member's fastest write and one short entry before it: the
// writes of a probe may have moved in step, and never waited for another entry. Members with similar bases use their mean,
// so that chance favours none. A distant member keeps about its own.
func (w *window) agree(l load) {
	w.own = delays{Fastest: w.fastest.get()}
	entry := w.own.Fastest
	for _, other := range l.others {
		entry = least(entry, other.Fastest)
	}
	var base time.Duration
	if w.mean.get() > 0 {
		base = max(w.mean.get(), w.own.Fastest+entry)
	}
	if l.full {
		w.own.Base = base
	}
	var sum, count time.Duration
	for _, d := range append(l.others, w.own) {
		if d.Base > 0 {
			sum, count = sum+d.Base, count+1
		}
	}
	w.base = base
	if count > 0 {
		w.base = min(max(sum/count, base*7/8), cmp.Or(base*3/2, sum))
	}
}

// probe begins or ends a probe. It leaves out one that is due while no write waits.
func (w *window) probe(now time.Time, busy bool) {
	if w.began.IsZero() {
		if !busy {
			return
		}
		w.began = now
	}
	wasDue := w.due
	w.due = now.Sub(now.Truncate(probeEvery)) < max(probeLength, min(4*w.base, probeEvery/4))
	switch {
	case w.due && !wasDue && busy && w.open:
		w.open = false
		w.fastest.age()
		w.mean.age()
	case w.due && !wasDue && !busy:
		w.mean = lowest{0, w.mean[0]} // or the time of a stall could stay for ever
	case !w.due && now.Sub(w.began) >= firstProbe:
		w.open = true
	}
}

// size returns the window.
func (w *window) size() float64 {
	if !w.open || w.base == 0 {
		return minWindow
	}
	return min(max(w.reached*w.allowed(), minWindow), maxWindow)
}

// allowed returns the seconds that a write may take.
func (w *window) allowed() float64 { return stretch*w.base.Seconds() + slack.Seconds() }
