package gate

import (
	"container/list"
	"time"
)

const (
	laneBurst = 250 * time.Millisecond // whose writes a party may send at once after a pause
	laneDebt  = time.Second            // the longest wait for credit; a session with a backlog cannot hear pings meanwhile
	laneStep  = time.Millisecond       // the shortest wait for credit
)

// lane holds the writes of one party at this member to a rate, and to a number of bytes in flight. A session has at most one
// write waiting, so the sessions of a party take turns. SpaceShare.mu guards a lane.
type lane struct {
	weight int64
	rate   float64 // cost a second
	window float64 // cost in flight from which on writes wait

	credit   float64 // cost that may still pass; negative after a large write
	inFlight int
	waiting  list.List   // of *Turn, the oldest first
	timer    *time.Timer // calls admit when there is credit again
	updated  time.Time   // of credit and blocked

	// Since the last call of measure.
	passed  int           // cost
	blocked time.Duration // in which a write waited

	demand demand // of the last period
}

// update adds the credit of the time that has passed, and forgives the debt beyond laneDebt.
func (l *lane) update(now time.Time) {
	elapsed := now.Sub(l.updated)
	owed := max(l.credit, -l.rate*laneDebt.Seconds())
	l.credit, l.updated = min(owed+l.rate*elapsed.Seconds(), l.rate*laneBurst.Seconds()), now
	if l.waiting.Len() > 0 {
		l.blocked += elapsed
	}
}

// isOpen reports whether the next write may pass. It may be of any size.
func (l *lane) isOpen() bool { return l.credit >= 0 && float64(l.inFlight) < l.window }

// isIdle reports whether a new lane would do the same as this one.
func (l *lane) isIdle() bool {
	return l.inFlight == 0 && l.waiting.Len() == 0 && l.credit >= l.rate*laneBurst.Seconds() && l.demand.Rate == 0
}

// pass lets a write pass.
func (l *lane) pass(t *Turn, now time.Time) {
	l.credit -= float64(t.cost)
	l.inFlight += t.cost
	l.passed += t.cost
	t.began = now
}

// admit lets the waiting writes pass that may.
func (l *lane) admit(now time.Time) {
	l.update(now)
	for l.waiting.Len() > 0 && l.isOpen() {
		l.wakeFirst(now)
	}
	if l.waiting.Len() > 0 && l.credit < 0 {
		l.timer.Reset(max(time.Duration(min(-l.credit/l.rate, laneDebt.Seconds())*float64(time.Second)), laneStep))
	}
}

func (l *lane) wakeFirst(now time.Time) {
	t := l.waiting.Remove(l.waiting.Front()).(*Turn)
	l.pass(t, now)
	close(t.granted)
}

// dissolve lets all waiting writes pass.
func (l *lane) dissolve(now time.Time) {
	for l.timer.Stop(); l.waiting.Len() > 0; {
		l.wakeFirst(now)
	}
}

// measure ends a period, and notes what the party has asked for in it.
func (l *lane) measure(now time.Time, period time.Duration) {
	l.update(now)
	l.demand = demand{Weight: l.weight, Rate: float64(l.passed) / period.Seconds(), Hungry: l.blocked >= period/2}
	l.passed, l.blocked = 0, 0
}
