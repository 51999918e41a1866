package admission

import "time"

const (
	round     = 10 * time.Millisecond  // between two groups of admissions
	longDelay = 20 * time.Millisecond  // beyond it the process lacks processor time; timers alone can be 16 ms late
	window    = 100 * time.Millisecond // between two changes of the rate; the usual period of a container's quota

	maxDelay = time.Second // a longer delay endangers the shortest sessions, whatever the election timeout is

	burst = 64 // connections that a quiet member admits at once

	// Connections a second for each of Go's processors.
	firstRate  = 250
	firstFloor = 50
	leastRate  = 25 // so that busy clients cannot keep new ones out

	increase, decrease = 1.25, 0.7
	floorIncrease      = 1.05
)

// limit is a token bucket. Its rate falls while the process is delayed, and rises while connections wait and it is not.
//
// A delay alone is harmless: any batch job under a CPU quota causes delays. So the rate stays above a floor. The floor
// rises slowly with the demand, and falls only when a delay endangers Raft.
type limit struct {
	rate, first, least float64
	floor, firstFloor  float64
	harmful            time.Duration // a longer delay endangers Raft or the sessions
	credit             float64       // connections that may begin now
	elapsed, lost      time.Duration // of the present window
}

func newLimit(processors int, electionTimeout time.Duration) limit {
	n := float64(processors)
	return limit{
		rate: n * firstRate, first: n * firstRate, least: n * leastRate, floor: n * firstFloor, firstFloor: n * firstFloor,
		harmful: min(electionTimeout*2/3, maxDelay), credit: burst,
	}
}

// earn adds the credit of a round that has ended with a delay. wanted says whether connections wait.
func (l *limit) earn(delay time.Duration, wanted bool) {
	rate := l.rate
	if delay > longDelay {
		l.moveFloor(delay)
		rate = l.floor
		l.lost += delay
	}
	l.credit = min(l.credit+rate*(round+delay).Seconds(), l.capacity())
	l.elapsed += round + delay
	switch {
	case l.elapsed < window:
		return
	case l.lost > l.elapsed/3:
		l.rate = max(l.rate*decrease, l.floor)
	case l.lost == 0 && (wanted || l.rate < l.first):
		l.rate *= increase
	}
	l.elapsed, l.lost = 0, 0
}

// moveFloor adapts the floor after a delayed round.
func (l *limit) moveFloor(delay time.Duration) {
	switch {
	case delay > l.harmful:
		l.floor = max(l.floor*decrease, l.least)
	case l.credit < burst/2 || l.floor < l.firstFloor:
		l.floor = min(l.floor*floorIncrease, l.first)
	}
}

func (l *limit) capacity() float64 { return max(burst, l.rate*(round+longDelay).Seconds()) }

func (l *limit) isFull() bool { return l.credit >= l.capacity() }
