package peer

import (
	"slices"
	"sync"
	"time"
)

const (
	trialRun = 15 // the entries whose median time is compared
	maxLead  = 8  // of one way over the other, so that a change of the load or the machines shows soon
)

// trial finds out whether entries are committed sooner when followers defer their writes. Now and then the leader does the
// opposite of its present choice for a run of entries, and compares that run with the one before. It counts wins and not
// times, so one stalled write does not decide. The clearer the result, the rarer the comparisons.
type trial struct {
	mu    sync.Mutex // guards all below
	index uint64     // of the entry that is being timed; 0: none
	sent  time.Time  // of that entry

	took     []time.Duration // from sending to commit, for the entries of this run
	before   time.Duration   // the median of the last run
	runs     int             // since the last comparison
	opposite bool            // this run does the opposite of the choice
	lead     int             // wins of deferring, less its losses; the choice is to defer if it is positive
}

// defers reports whether followers should defer the write of the next entry.
func (t *trial) defers() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return (t.lead > 0) != t.opposite
}

// start times an entry whose write a follower could defer.
func (t *trial) start(index uint64, sent time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.index, t.sent = index, sent
}

// committed takes the index of every commit.
func (t *trial) committed(index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.index == 0 || index < t.index {
		return
	}
	if t.index, t.took = 0, append(t.took, time.Since(t.sent)); len(t.took) == trialRun {
		t.endRun()
	}
}

// endRun begins the next run. The caller holds mu.
func (t *trial) endRun() {
	slices.Sort(t.took)
	median := t.took[trialRun/2]
	if t.runs++; t.opposite {
		t.compare(median)
		t.runs = 0
	}
	t.opposite = t.runs > 2*max(t.lead, -t.lead)
	t.took, t.before = t.took[:0], median
}

// compare counts a win for deferring if its run was faster by a fiftieth. The caller holds mu.
func (t *trial) compare(median time.Duration) {
	deferred, plain := median, t.before
	if t.lead > 0 {
		deferred, plain = plain, deferred
	}
	if deferred < plain-plain/50 {
		t.lead = min(t.lead+1, maxLead)
	} else {
		t.lead = max(t.lead-1, -maxLead)
	}
}
