package scheduler

import (
	"math"
	"sync"
	"time"
)

// lanes has a lane for each party that writes through this member.
//
// All writes in flight take about equally long, so windows in proportion to the weights give rates in that proportion. But a
// write can be larger than its party's window. So what a party gets beyond the slowest one that waits is its lead, which
// takes room in its window.
type lanes struct {
	mu   *sync.Mutex // Scheduler.mu, which guards the fields below
	rate float64     // see Scheduler.rate

	byParty  map[string]*lane
	division division
	window   window
	applied  float64 // cost in this period, through all members
	full     bool    // a write has waited for its window in this period
}

// of returns the lane of a party.
func (ls *lanes) of(c Charge, now time.Time) *lane {
	l := ls.byParty[c.Party]
	if l == nil {
		l = &lane{weight: c.Weight, updated: now, credit: math.MaxFloat64, maxCharge: math.MaxInt}
		l.timer = time.AfterFunc(math.MaxInt64, func() {
			ls.mu.Lock()
			defer ls.mu.Unlock()
			ls.settle(time.Now(), 0)
		})
		ls.byParty[c.Party] = l
		ls.size(c.Party, l)
	}
	l.weight = c.Weight
	return l
}

// size gives a lane its window and its rate.
func (ls *lanes) size(party string, l *lane) {
	total := ls.window.reached
	if ls.rate > 0 {
		total = ls.rate
	}
	l.share = ls.division.shareOf(party, l.weight, total)
	l.window, l.rate = l.share*ls.window.size(), l.share*ls.rate
	if party == Pipelines && ls.rate > 0 { // that rate is one member's, counts writes, and may be more than the window gives
		l.rate, l.maxCharge = ls.rate, largeWrite
		l.window = max(l.window, ls.rate*ls.window.own.Fastest.Seconds())
	}
	l.perSession = l.window
}

// settle takes the progress of the slowest waiting party from all leads, and admits the writes that have room then. So much
// cost was applied since the last call. It stands for the progress of the parties that wait at other members.
func (ls *lanes) settle(now time.Time, applied float64) {
	step := math.Inf(1)
	for _, l := range ls.byParty {
		l.update(now)
		if l.waitsForWindow() {
			step, ls.full = min(step, l.lead/l.share), true
		}
	}
	for _, l := range ls.byParty {
		own := step
		if ls.division.remote && l.large { // only large writes: a slow member must not hold back all others
			own = min(step, applied)
		}
		l.lead -= own * l.share
		if l.lead < 1 {
			l.lead = 0
		}
		l.admit(now)
	}
}

// divide ends a period. It sizes the lanes, and returns the demands that matter to the other members.
func (ls *lanes) divide(now time.Time, length time.Duration, notices map[string]notice) notice {
	own := notice{Demands: make(map[string]demand)}
	ls.division = division{}
	for party, l := range ls.byParty {
		l.measure(now, length)
		if l.isIdle() {
			l.dissolve(now)
			delete(ls.byParty, party)
			continue
		}
		ls.division.add(party, l.demand, false)
		if l.demand.Hungry || l.demand.Rate > l.share*ls.window.reached/16 {
			own.Demands[party] = l.demand
		}
	}
	var others []delays
	for _, n := range notices {
		for party, asked := range n.Demands {
			ls.division.add(party, asked, true)
		}
		others = append(others, n.delays)
	}
	hungry := ls.division.weights > 0
	ls.window.advance(now, load{rate: ls.applied / length.Seconds(), full: ls.full, hungry: hungry, others: others})
	if hungry {
		own.delays = ls.window.own
	}
	for party, l := range ls.byParty {
		ls.size(party, l)
	}
	progress := 0.0
	if ls.applied < minWindow { // the log is idle, so nobody gains from a wait
		progress = math.Inf(1)
	}
	ls.settle(now, progress)
	ls.applied, ls.full = 0, false
	return own
}

// dissolve lets all waiting writes pass, and forgets the lanes and what was measured.
func (ls *lanes) dissolve(now time.Time) {
	for _, l := range ls.byParty {
		l.dissolve(now)
	}
	clear(ls.byParty)
	ls.division, ls.window, ls.applied, ls.full = division{}, window{}, 0, false
}
