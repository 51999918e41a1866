package replica

import (
	"time"

	"github.com/grove-coordination/grove/core/internal/probe"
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
