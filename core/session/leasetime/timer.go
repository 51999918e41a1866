package leasetime

import (
	"cmp"
	"container/heap"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// Times in milliseconds.
const (
	noteAfter  = 5 * 60_000 // without a renewal, after which the leader notes the end of a lease
	clockEvery = 60_000     // between two notes of the clock, while a lease has a noted end
	grace      = 10_000     // the least that a new leader gives to a lease with a noted end
	noteFirst  = 10_000     // replaces the first two at the start of a term, because the next election may come soon
)

const (
	maxStep      = time.Second // of the clock: clients cannot renew while the leader stands still
	maxDecisions = 4096        // in one record. The next one follows when it is applied
)

// Timer knows on the leader when each lease ends. Its clock continues from the time that a leader has noted last, so it
// stands still without a leader and is never early.
type Timer struct {
	Propose func(term uint64, record txn.Txn) error // must not wait
	Now     func() time.Time                        // the wall clock
	Grace   func() time.Duration                    // by how much decisions are delayed now; may be nil

	mu       sync.Mutex       // guards all below
	term     uint64           // 0 while the timer does not run
	leases   map[int64]*lease // by id
	queue    queue
	noted    int           // leases that have their end in the tree
	clock    time.Duration // see now
	read     time.Time     // when clock was advanced
	clockLog int64         // the time that the tree has, or is about to get
	started  int64         // the time at the start of the term
	waits    bool          // for a record to be applied
}

// lease is the time of one lease, by the clock of the Timer.
type lease struct {
	id, ttl, mzxid int64
	end            int64
	wall           int64 // the wall clock at end - ttl
	due            int64 // when the timer looks at it next; a renewal does not move it
	place          int   // in the queue
	noted          bool  // the tree has its end
	set            bool  // the tree has the time that it had left, which a renewal must clear
	inherited      bool  // it is from before this term, and was not renewed since
	decided        bool  // a decision about it is or was in the log, so a renewal must follow it there
}

// Stop makes the timer forget all leases. It proposes nothing afterwards.
func (t *Timer) Stop() { t.Start(0, nil) }

// Start runs the timer for the leader of a term, if the state needs one. Term 0 stops it. The caller holds the state.
func (t *Timer) Start(term uint64, state *fsm.State) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.term, t.leases, t.queue, t.noted, t.waits = 0, nil, nil, 0, false
	if term == 0 || state.Migration.Follows() {
		return
	}
	now, wall := tree.LeaseClock(state.Tree), t.Now().UnixMilli()
	t.term, t.leases = term, make(map[int64]*lease)
	backupZxid := state.StaleLeasesUpTo()
	for stored := range tree.ClientLeases(state.Tree) {
		if stored.Mzxid <= backupZxid && stored.Left < stored.TTL { // its holder may have renewed it after the backup
			stored.End, stored.Left = 0, 0
		}
		left := stored.TTL
		if stored.End > 0 {
			left = stored.End - now
		}
		left = min(max(left, grace), stored.TTL)
		if stored.Left > 0 {
			left = max(stored.Left, min(grace, stored.TTL))
		}
		l := &lease{id: stored.ID, ttl: stored.TTL, mzxid: stored.Mzxid, end: now + left, wall: wall + left - stored.TTL, place: len(t.queue)}
		l.set, l.inherited = stored.Left > 0, true
		t.setNoted(l, stored.End > 0)
		l.due = l.next()
		t.leases[l.id], t.queue = l, append(t.queue, l)
	}
	heap.Init(&t.queue)
	t.clock, t.read, t.clockLog, t.started = time.Duration(now)*time.Millisecond, time.Now(), now, now
}

// now returns the time in milliseconds. The caller holds mu.
func (t *Timer) now() int64 {
	now := time.Now()
	t.clock, t.read = t.clock+min(now.Sub(t.read), maxStep), now
	return t.clock.Milliseconds()
}

// next returns the time after which the leader has to decide about a lease.
func (l *lease) next() int64 {
	if l.decided {
		return l.end
	}
	if l.inherited {
		return min(l.end, l.end-l.ttl+noteFirst)
	}
	return min(l.end, l.end-l.ttl+noteAfter)
}

func (t *Timer) setNoted(l *lease, noted bool) {
	if l.noted {
		t.noted--
	}
	if l.noted, l.decided = noted, noted; noted {
		t.noted++
	}
}

// Changed takes an effect of Apply, which holds the state.
func (t *Timer) Changed(state *fsm.State, effect *tree.Effect) {
	if !strings.HasPrefix(effect.Path, sdk.LeasesRoot) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.term == 0 {
		return
	}
	stored, exists := tree.LeaseAt(state.Tree, effect.Path)
	l := t.leases[stored.ID]
	switch {
	case !exists && l != nil:
		t.setNoted(l, false)
		heap.Remove(&t.queue, l.place)
		delete(t.leases, l.id)
		return
	case !exists:
		return
	case l == nil:
		l = &lease{id: stored.ID}
		t.leases[l.id] = l
		heap.Push(&t.queue, l)
	}
	l.mzxid, l.set, l.inherited = stored.Mzxid, stored.Left > 0, false
	if stored.End == 0 { // granted, renewed, or given another end
		left := cmp.Or(stored.Left, stored.TTL)
		l.ttl, l.end, l.wall = stored.TTL, t.now()+left, stored.Mtime+left-stored.TTL
	}
	t.setNoted(l, stored.End > 0)
	t.schedule(l, l.next())
}

func (t *Timer) schedule(l *lease, due int64) {
	l.due = due
	heap.Fix(&t.queue, l.place)
}

// Applied tells the timer that its last record is applied. The caller calls Decide soon.
func (t *Timer) Applied() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.waits = false
}

// Decide proposes the end of the leases whose time is over, and the notes for the next leader. The caller calls it several
// times a second.
func (t *Timer) Decide() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.term == 0 {
		return
	}
	now, record := t.now(), txn.Txn{Kind: txn.Lapse}
	if t.waits {
		return
	}
	if t.noted > 0 && now-t.clockLog >= min(max(t.clockLog-t.started, noteFirst), clockEvery) {
		record.Steady = now
	}
	cutoff := now
	if t.Grace != nil {
		cutoff -= t.Grace().Milliseconds()
	}
	for len(t.queue) > 0 && t.queue[0].due < cutoff && len(record.Leases) < maxDecisions {
		l := t.queue[0]
		if next := l.next(); next >= cutoff { // it was renewed
			t.schedule(l, next)
			continue
		}
		if l.end >= cutoff && l.end < now { // too late for a note, and too early for the end
			t.schedule(l, l.end)
			continue
		}
		decision := txn.Lease{ID: l.id, Mzxid: l.mzxid}
		if l.end >= now {
			decision.End, record.Steady = l.end, now
		}
		l.decided, record.Leases = true, append(record.Leases, decision)
		t.schedule(l, now+clockEvery) // until Apply reports the change
	}
	if record.Steady == 0 && len(record.Leases) == 0 {
		return
	}
	if t.waits = t.Propose(t.term, record) == nil; t.waits {
		t.clockLog = max(t.clockLog, record.Steady)
		return
	}
	for _, decision := range record.Leases { // the next call tries again
		t.schedule(t.leases[decision.ID], cutoff)
	}
}

// look returns when a lease was renewed, after it has renewed it if that is asked for. It reports false if it does not know
// the lease, or if the renewal must go through the log. The caller holds mu.
func (t *Timer) look(id int64, renew bool, now, wall int64) (renewal, bool) {
	l := t.leases[id]
	if l == nil || renew && (l.decided || l.set) {
		return renewal{}, false
	}
	if renew {
		l.end, l.wall, l.inherited = now+l.ttl, wall, false
	}
	return renewal{age: now - (l.end - l.ttl), wall: l.wall}, true
}

// queue is a heap of the leases, by their field due.
type queue []*lease

func (q queue) Len() int           { return len(q) }
func (q queue) Less(i, j int) bool { return q[i].due < q[j].due }

func (q queue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].place, q[j].place = i, j
}

func (q *queue) Push(x any) {
	l := x.(*lease)
	l.place, *q = len(*q), append(*q, l)
}

func (q *queue) Pop() any {
	last := len(*q) - 1
	l := (*q)[last]
	(*q)[last], *q = nil, (*q)[:last]
	return l
}
