package scheduler

import (
	"container/list"
	"time"
)

const (
	laneBurst = 250 * time.Millisecond // whose writes a party with a rate may send at once after a pause
	laneDebt  = time.Second            // the longest wait for a large write; a session with a backlog cannot hear pings meanwhile
	laneStep  = time.Millisecond       // the shortest wait for credit
)

// lane holds the writes of one party at this member to a window, and to a rate if the operator has set one. A session has at
// most one write waiting, so the sessions of a party take turns. Scheduler.mu guards a lane.
type lane struct {
	weight    int64
	share     float64 // of the whole write path
	window    float64 // cost in flight from which on writes wait
	rate      float64 // cost a second; 0: no limit
	maxCharge int     // the most that one write takes of the rate

	inFlight   int
	lead       float64     // cost by which the party is ahead of the others; it counts as in flight
	large      bool        // its last write has taken much of its window
	credit     float64     // cost that the rate still lets pass; negative after a large write
	perSession float64     // cost in flight from which on the writes of one session wait
	waiting    list.List   // of *Turn, the oldest first
	closed     bool        // a write waits for the window or the rate, and no later one may pass it
	timer      *time.Timer // calls admit when there is credit again
	updated    time.Time   // of credit and blocked
	lastPass   time.Time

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

// hasRoom reports whether the window and the rate let a write pass. It may be of any size if nothing is in flight; otherwise
// half of it must fit.
func (l *lane) hasRoom(t *Turn) bool {
	used := l.lead
	if l.inFlight > 0 {
		used += float64(l.inFlight + (t.cost-SmallWrite)/2)
	}
	return l.credit >= 0 && used < l.window
}

// isGreedy reports whether the session of a write has its part of the window already.
func (l *lane) isGreedy(t *Turn) bool {
	return t.seat.inFlight > 0 && float64(t.seat.inFlight) >= l.perSession
}

// waitsForWindow reports whether the party would write more if the log were faster.
func (l *lane) waitsForWindow() bool { return l.waiting.Len() > 0 && l.credit >= 0 }

// isIdle reports whether a new lane would do the same as this one.
func (l *lane) isIdle() bool {
	return l.inFlight == 0 && l.lead == 0 && l.waiting.Len() == 0 && l.credit >= l.rate*laneBurst.Seconds() && l.demand.Rate == 0
}

// try lets a new write pass if it may, and reports whether it has.
func (l *lane) try(t *Turn, now time.Time) bool {
	l.update(now)
	if l.closed || l.isGreedy(t) || !l.hasRoom(t) {
		return false
	}
	l.pass(t, now)
	return true
}

// pass lets a write pass.
func (l *lane) pass(t *Turn, now time.Time) {
	if l.rate > 0 {
		l.credit -= float64(min(t.cost, l.maxCharge))
	}
	l.inFlight += t.cost
	l.passed += t.cost
	t.seat.inFlight += t.cost
	t.began, l.lastPass = now, now
}

// end takes a write out of the window. Its cost counts as a lead until the other parties have had theirs.
func (l *lane) end(t *Turn) {
	l.inFlight -= t.cost
	t.seat.inFlight -= t.cost
	l.lead += float64(t.cost)
	l.large = float64(t.cost) > max(l.window/4, 2*SmallWrite)
}

// enqueue lets a write wait that try has refused.
func (l *lane) enqueue(t *Turn) *list.Element {
	t.granted = make(chan struct{})
	if !l.closed && !l.isGreedy(t) {
		l.close()
	}
	return l.waiting.PushBack(t)
}

// leave removes a write that waits.
func (l *lane) leave(place *list.Element, now time.Time) {
	l.update(now)
	l.waiting.Remove(place)
	l.admit(now)
}

// close makes later writes wait too, and sets the timer if credit is missing.
func (l *lane) close() {
	l.closed = true
	if l.credit < 0 {
		l.timer.Reset(max(time.Duration(min(-l.credit/l.rate, laneDebt.Seconds())*float64(time.Second)), laneStep))
	}
}

// admit lets the waiting writes pass that may. Their sessions divide the window: the first one to run would take all of it.
func (l *lane) admit(now time.Time) {
	l.update(now)
	l.closed, l.perSession = false, l.window/float64(max(l.pipelines(), 1))
	for place := l.waiting.Front(); place != nil; {
		t, next := place.Value.(*Turn), place.Next()
		if !l.isGreedy(t) {
			if !l.hasRoom(t) {
				l.close()
				return
			}
			l.wake(place, now)
		}
		place = next
	}
}

// pipelines returns how many of the first waiting writes come from pipelines. It looks at as many as fill the window.
func (l *lane) pipelines() (count int) {
	room := l.window
	for place := l.waiting.Front(); place != nil && room > 0; place = place.Next() {
		t := place.Value.(*Turn)
		room -= float64(t.cost)
		if t.pipelined {
			count++
		}
	}
	return count
}

func (l *lane) wake(place *list.Element, now time.Time) {
	t := l.waiting.Remove(place).(*Turn)
	l.pass(t, now)
	close(t.granted)
}

// dissolve lets all waiting writes pass.
func (l *lane) dissolve(now time.Time) {
	l.timer.Stop()
	for l.waiting.Len() > 0 {
		l.wake(l.waiting.Front(), now)
	}
}

// measure ends a period, and notes what the party has asked for in it. It forgives a lead that is as old as laneDebt.
func (l *lane) measure(now time.Time, length time.Duration) {
	l.update(now)
	l.demand = demand{Weight: l.weight, Rate: float64(l.passed) / length.Seconds(), Hungry: l.blocked >= length/2}
	l.passed, l.blocked = 0, 0
	if now.Sub(l.lastPass) > laneDebt-period {
		l.lead = 0
	}
}
