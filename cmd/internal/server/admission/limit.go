package admission

import "time"

const (
	round     = 10 * time.Millisecond  // between two groups of admissions
	longDelay = 20 * time.Millisecond  // beyond it the process lacks processor time; timers alone can be 16 ms late
	window    = 100 * time.Millisecond // between two changes of the rate; the usual period of a container's quota

	burst = 64 // connections that a quiet member admits at once

	// Connections a second for each of Go's processors.
	firstRate = 250
	leastRate = 25 // so that busy clients cannot keep new ones out

	increase, decrease = 1.25, 0.7
)

// limit is a token bucket. Its rate falls while the process is delayed, and rises while connections wait and it is not.
type limit struct {
	rate, first, least float64
	credit             float64       // connections that may begin now
	elapsed, lost      time.Duration // of the present window
}

func newLimit(processors int) limit {
	n := float64(processors)
	return limit{rate: n * firstRate, first: n * firstRate, least: n * leastRate, credit: burst}
}

// earn adds the credit of a round that has ended with a delay. wanted says whether connections wait.
func (l *limit) earn(delay time.Duration, wanted bool) {
	rate := l.rate
	if delay > longDelay {
		rate = l.least
		l.lost += delay
	}
	l.credit = min(l.credit+rate*(round+delay).Seconds(), l.capacity())
	l.elapsed += round + delay
	switch {
	case l.elapsed < window:
		return
	case l.lost > l.elapsed/3:
		l.rate = max(l.rate*decrease, l.least)
	case l.lost == 0 && (wanted || l.rate < l.first):
		l.rate *= increase
	}
	l.elapsed, l.lost = 0, 0
}

func (l *limit) capacity() float64 { return max(burst, l.rate*(round+longDelay).Seconds()) }

func (l *limit) isFull() bool { return l.credit >= l.capacity() }
