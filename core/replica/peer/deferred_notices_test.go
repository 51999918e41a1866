package peer

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// seriesTest plays a leader and its follower n2.
type seriesTest struct {
	*earlyFollower
	index uint64   // of the last entry
	got   []string // the messages since the last call of want
}

func (s *seriesTest) send(req *raft.AppendEntriesRequest) {
	kind := "entry with commit"
	if isNotice(req) {
		kind = "notice"
	} else if hasMark(req, storedMark) {
		kind = "stored notice with commit"
	}
	s.got = append(s.got, fmt.Sprint(kind, " ", req.LeaderCommitIndex))
}

// write commits the next entry. idle is what the follower's ack says, and origin is the member whose client waits.
func (s *seriesTest) write(idle bool, origin string) {
	s.index++
	end := position{s.index, 1}
	s.offer([]*raft.Log{{Index: s.index, Term: 1}})
	s.replied(ack{end: end, success: true, idle: idle})
	(&earlyAppends{term: 1, followers: []*earlyFollower{s.earlyFollower}}).announce(end, origin)
}

func (s *seriesTest) want(t *testing.T, messages ...string) {
	t.Helper()
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	wantTold(t, &s.got, messages...)
	s.got = nil
}

// afterHundred continues a story in which the leader has committed a hundred entries, with a pause before each.
func afterHundred(t *testing.T, pause time.Duration, story func(*testing.T, *seriesTest)) {
	synctest.Test(t, func(t *testing.T) {
		s := &seriesTest{earlyFollower: newEarlyFollower("n2", raft.AppendEntriesRequest{Term: 1})}
		s.use(s)
		for range 100 {
			wait(pause)
			s.write(true, "")
		}
		s.got = nil
		story(t, s)
	})
}

func TestOnlyTheLastCommitOfASeriesGetsANotice(t *testing.T) {
	afterHundred(t, noticeDelay/2, func(t *testing.T, s *seriesTest) {
		s.write(true, "")
		s.write(true, "n3")
		s.want(t, "entry with commit 100", "entry with commit 101")
		wait(noticeDelay)
		s.want(t, "notice 102")
		s.write(true, "")
		s.want(t, "entry with commit 102", "notice 103")
	})
}

func TestWritesWithPausesAreNoSeries(t *testing.T) {
	afterHundred(t, noticeDelay, func(t *testing.T, s *seriesTest) {
		s.write(true, "")
		s.want(t, "entry with commit 100", "notice 101")
	})
}

func TestFollowerWithClientsGetsEveryNotice(t *testing.T) {
	afterHundred(t, 0, func(t *testing.T, s *seriesTest) {
		s.write(true, "n2")
		s.want(t, "entry with commit 100", "notice 101")
		s.write(false, "")
		s.write(true, "")
		s.want(t, "entry with commit 101", "notice 102", "entry with commit 102", "notice 103")
	})
}

// The other follower was faster, so the ack that tells of a client arrives after the commit.
func TestLateAckOfABusyFollowerBringsTheNotice(t *testing.T) {
	afterHundred(t, 0, func(t *testing.T, s *seriesTest) {
		s.replied(ack{end: position{100, 1}, success: true})
		s.want(t, "notice 100")
	})
}

// A follower that has fallen behind gets no early appends that would name the commits.
func TestCommitsWithoutEarlyAppendsAreAnnounced(t *testing.T) {
	afterHundred(t, 0, func(t *testing.T, s *seriesTest) {
		s.announce(101, false)
		s.want(t, "notice 101")
	})
}

func TestLeaderThatStepsDownSendsTheDeferredNotice(t *testing.T) {
	afterHundred(t, 0, func(t *testing.T, s *seriesTest) {
		leader := &Transport{stop: func() { s.use(nil) }}
		leader.appends.Store(&earlyAppends{term: 1, followers: []*earlyFollower{s.earlyFollower}})
		leader.StopLeading()
		s.want(t, "notice 100")
	})
}
