package peer

import (
	"time"

	"github.com/grove-coordination/grove/core/internal/probe"
)

// When a client writes without a pause, the next entry follows each commit at once, and names that commit. A notice in
// between would double the messages that wake a follower. So in such a series the leader defers the notice to a follower
// whose clients are idle, and sends it only if no entry follows.
//
// The first read of a client at this follower waits for the commit (Received.Await), and the follower's next ack ends the
// series. A client that only watches counts as idle, and gets its events up to noticeDelay later.

const (
	longSeries  = 16               // entries, after which the leader expects another one
	noticeDelay = time.Millisecond // the longest pause in a series, and so the longest delay of a notice
)

// series counts the entries that one follower has got soon after a commit. earlyFollower.mu guards it.
type series struct {
	length    int
	committed time.Time   // of the last commit
	owed      bool        // the follower has not been told of that commit
	timer     *time.Timer // ends the series; nil until a notice is deferred
}

// NoteClient says that a client of this node reads or writes, so that the leader should announce commits to it at once.
func (t *Transport) NoteClient() {
	if !t.hasClients.Load() {
		t.hasClients.Store(true)
	}
}

// sentEntry is called for each early append.
func (s *series) sentEntry() {
	s.owed = false
	if s.length++; time.Since(s.committed) >= noticeDelay {
		s.length = 0
	}
}

// deferNotice reports whether the notice of a new commit can wait. The caller holds mu.
func (f *earlyFollower) deferNotice() bool {
	s := &f.series
	if s.committed = time.Now(); s.length < longSeries || s.owed { // owed: the last entry was not sent early
		return false
	}
	probe.Count(probe.DeferredNotice)
	f.owe()
	return true
}

// owe leaves the notice of a new commit to the next entry, or to the timer. The caller holds mu.
func (f *earlyFollower) owe() {
	s := &f.series
	if s.owed, s.committed = true, time.Now(); s.timer == nil {
		s.timer = time.AfterFunc(noticeDelay, f.afterPause)
	} else {
		s.timer.Reset(noticeDelay)
	}
}

func (f *earlyFollower) afterPause() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.series.owed && time.Since(f.series.committed) >= noticeDelay { // else the timer was set again meanwhile
		f.endSeries()
	}
}

// endSeries sends the notice that was deferred, if any. The caller holds mu.
func (f *earlyFollower) endSeries() {
	if f.series.length = 0; f.series.owed {
		f.sendNotice()
	}
}

// endSeries sends all deferred notices, before the leader closes its streams.
func (e *earlyAppends) endSeries() {
	if e == nil {
		return
	}
	for _, f := range e.followers {
		f.mu.Lock()
		f.endSeries()
		f.mu.Unlock()
	}
}
