package replica

import (
	"cmp"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/coretest/planted"
	"github.com/grove-coordination/grove/core/coretest/probe"
	"github.com/grove-coordination/grove/core/replica/internal/distance"
)

// Limits of a hold.
const (
	maxGroup      = 24                    // records; fewer than the smallest window of the scheduler, which wants short entries
	maxGroupBytes = 12 << 10              // in the queue, and in the last entry; likewise less than that window
	maxSizeGap    = 1 << 10               // bytes by which the expected records may be larger than the queued ones, on average
	maxCommitTime = 10 * time.Millisecond // a slower commit counts as this
	returnCommits = 4                     // after so many commit times, the writers of an entry are no longer expected
)

// groupCommit holds the next entry back until the writers of the last one have written again. Clients that wait for each
// write otherwise form two groups that take turns, and each write waits for two commits. A hold lasts one commit
// time at most, as if the log had been busy. See DESIGN.md.
//
// It knows no writers, and only counts records. The proposer locks.
type groupCommit struct {
	expired func() // a timer calls it when a hold has lasted too long
	timer   *time.Timer
	backoff holdBackoff

	queued     int           // records for the next entry
	inEntry    int           // records of the last entry
	recordSize int           // their mean size in bytes
	large      bool          // that entry was large, so its writers would slow down the next one
	noticed    bool          // a follower may answer its writers before the commit
	submitted  time.Time     // of the last entry
	committed  time.Time     // of the last entry
	commitTime time.Duration // a moving average of the time between the two

	expected int       // records for the next entry; 0: it does not wait
	deadline time.Time // of the present hold; zero without one
}

// noteRecord counts a record that has joined the queue.
func (g *groupCommit) noteRecord() { g.queued++ }

// noteStoredNotice says that the records which arrive until the commit may be from the writers of the entry itself.
func (g *groupCommit) noteStoredNotice() { g.noticed = true }

// noteCommit decides how many records the next entry waits for.
func (g *groupCommit) noteCommit() {
	g.committed = time.Now()
	g.commitTime += (min(g.committed.Sub(g.submitted), maxCommitTime) - g.commitTime) / 8
	writers := g.inEntry
	if !g.noticed {
		writers += g.queued
	}
	if writers <= maxGroup && !g.large && g.backoff.allows() {
		g.expected = writers
	}
}

// holds reports whether the queue, which has so many bytes, must wait for more records. It begins a hold if one is due.
func (g *groupCommit) holds(bytes int) bool {
	if g.queued >= g.expected || bytes > maxGroupBytes || g.expectsLarger(bytes) {
		return false
	}
	now := time.Now()
	if g.deadline.IsZero() && now.Sub(g.committed) < returnCommits*g.commitTime {
		probe.Count(probe.GroupCommit)
		g.deadline, g.timer = now.Add(g.commitTime), time.AfterFunc(g.commitTime, g.expired)
	}
	return now.Before(g.deadline)
}

// expectsLarger reports whether the records of the last entry were much larger than those in the queue, which has so many
// bytes. A small write that has waited for one large write would then wait for the next one too.
func (g *groupCommit) expectsLarger(bytes int) bool {
	return g.recordSize > bytes/max(g.queued, 1)+maxSizeGap
}

// noteEntry says that the queued records, which have so many bytes, go to raft. It ends the hold.
func (g *groupCommit) noteEntry(bytes int) {
	g.large, g.recordSize = bytes > maxGroupBytes, bytes/max(g.queued, 1)
	g.submitted = time.Now()
	if !g.deadline.IsZero() {
		g.backoff.note(g.submitted.Before(g.deadline))
	}
	g.stop()
	g.inEntry, g.queued, g.expected, g.noticed = g.queued, 0, 0, false
}

// stop ends the hold and its timer.
func (g *groupCommit) stop() {
	if g.timer != nil {
		g.timer.Stop()
	}
	g.deadline, g.timer = time.Time{}, nil
}

// A hold that ends in time adds 1 to the score, and another one takes missCost away. So four in five must end in time.
const (
	missCost = 4
	minScore = -2 * missCost // below it the holds pause
	maxScore = 6 * missCost

	minHoldPause = 64 // entries
	maxHoldPause = 8192
)

// holdBackoff stops the holds for a while when they delay writers that do not return, such as those with their own pace.
type holdBackoff struct {
	score int
	pause int // the length of the last pause in entries; 0 after holds that went well
	left  int // of the present pause
}

// allows reports whether the next entry may be held. It counts that entry.
func (b *holdBackoff) allows() bool {
	b.left = max(b.left-1, 0)
	return b.left == 0
}

// note takes the result of a hold.
func (b *holdBackoff) note(inTime bool) {
	if inTime {
		b.score = min(b.score+1, maxScore)
	} else {
		b.score -= missCost
	}
	switch {
	case b.score == maxScore:
		b.pause = 0
	case b.score < minScore:
		b.pause = min(max(2*b.pause, minHoldPause), maxHoldPause)
		b.score, b.left = 0, b.pause
	}
}

// Limits of the uncommitted entries that another entry may follow.
const (
	maxOverlap      = 2 * distance.Steps
	maxOverlapBytes = 2 << 20
)

// minGap is the shortest time between two overlapping entries. More entries cost more syncs, and make no write faster.
const minGap = 2 * time.Millisecond

// overlap lets an entry follow uncommitted entries when the majority is distant. It spreads the entries over the round trip:
// a window alone would fill with the first writers that return, and the others would wait for a commit. The proposer locks.
type overlap struct {
	gap   time.Duration // between two entries; 0: they do not overlap
	due   func()        // the timer calls it at the end of a gap
	timer *time.Timer   // nil unless records wait for that
	last  time.Time     // when raft got the newest entry
	sizes [maxOverlap]int
}

func (o *overlap) isOn() bool { return o.gap > 0 }

// allows reports whether raft may get an entry behind uncommitted entries. It starts the timer if only the gap is too short.
func (o *overlap) allows(f *inFlight) bool {
	if !o.isOn() || f.stored < f.submitted && !planted.Is("overlap-before-stored") || f.submitted-f.committed >= maxOverlap {
		return false
	}
	if o.uncommittedBytes(f) > maxOverlapBytes {
		return false
	}
	wait := o.gap - time.Since(o.last)
	if wait <= 0 {
		probe.Count(probe.Overlap)
	} else if o.timer == nil {
		o.timer = time.AfterFunc(wait, o.due)
	}
	return wait <= 0
}

func (o *overlap) uncommittedBytes(f *inFlight) (bytes int) {
	for n := f.committed + 1; n <= f.submitted; n++ {
		bytes += o.sizes[n%maxOverlap]
	}
	return bytes
}

// noteEntry says that the entry with a number goes to raft.
func (o *overlap) noteEntry(number, bytes int) {
	o.stop()
	o.last, o.sizes[number%maxOverlap] = time.Now(), bytes
}

func (o *overlap) stop() {
	if o.timer != nil {
		o.timer.Stop()
		o.timer = nil
	}
}

// onStored is called with entries that are on this node's disk. It reports whether entries overlap.
func (p *proposer) onStored(entries []*raft.Log) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if own := p.countOwn(entries); own > 0 {
		p.inFlight.stored = min(p.inFlight.stored+own, p.inFlight.submitted)
		p.wake()
	}
	return p.overlap.isOn()
}

// uncommittedBytes returns the size of the entries that wait for their commit. The proposer may be nil.
func (p *proposer) uncommittedBytes() int {
	if p == nil {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.overlap.uncommittedBytes(&p.inFlight)
}

// setDistance takes the round trip to the majority.
func (p *proposer) setDistance(roundTrip time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.overlap.stop() // its timer belongs to the old gap
	p.overlap.gap = distance.Gap(roundTrip)
	if p.overlap.isOn() {
		p.overlap.gap = max(p.overlap.gap, minGap)
	}
	p.wake()
}

// measureDistance tells the proposer the round trip to the nearest majority that answers heartbeats. The time of a commit
// would not do: it also grows on a busy machine, where more entries would make things worse.
func (l *leadership) measureDistance() {
	p := l.proposer.Load()
	if p == nil {
		return
	}
	servers, contacts := l.raft.servers(), &l.transport.Contacts
	byDistance := slices.SortedFunc(slices.Values(servers), func(a, b raft.Server) int {
		return cmp.Compare(contacts.Of(a.ID).RoundTrip(), contacts.Of(b.ID).RoundTrip())
	})
	near, roundTrip := []string{l.cfg.ID}, time.Duration(0)
	for _, m := range byDistance {
		if c := contacts.Of(m.ID); !areMajority(servers, near...) && c.Term == p.term && time.Since(c.Sent) < l.cfg.HeartbeatTimeout {
			near, roundTrip = append(near, string(m.ID)), c.RoundTrip()
		}
	}
	p.setDistance(roundTrip)
}
