package peer

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// The test plays the leader and the follower's raft. The follower takes entry 6 for committed when it has both the stored
// notice and raft's success, in either order.
func TestFollowerCommitsWhatBothHaveStored(t *testing.T) {
	for _, c := range []struct {
		name        string
		noticeFirst bool
		reply       raft.AppendEntriesResponse
		want        uint64
	}{
		{"the leader is faster", true, raft.AppendEntriesResponse{Term: 1, Success: true}, 6},
		{"the follower is faster", false, raft.AppendEntriesResponse{Term: 1, Success: true}, 6},
		{"raft refuses the entry", true, raft.AppendEntriesResponse{Term: 1}, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork(t)
				follower, conn := n.startTransport(t, "n2"), n.connectAs(t, "n1", "n2", kindAppends)
				mustWrite(t, conn, streamHello+streamAppend)
				writing := <-follower.Consumer()
				first, second := func() { writing.Respond(&c.reply, nil) }, func() { mustWrite(t, conn, streamStored) }
				if c.noticeFirst {
					first, second = second, first
				}
				first()
				if settle(); follower.Received.Ready() != 0 {
					t.Error("the follower takes an entry for committed that one disk has")
				}
				second()
				if settle(); follower.Received.Ready() != c.want || len(follower.Consumer()) > 0 {
					t.Errorf("entry %d is ready, want %d; raft has %d more messages", follower.Received.Ready(), c.want, len(follower.Consumer()))
				}
			})
		})
	}
}

// The leader of term 2 has another entry 6 than the leader of term 1. Neither a write nor a stored notice of term 1 counts
// for it.
func TestStoredEntriesOfDifferentTermsAreNoMajority(t *testing.T) {
	stored := func(r *Received, term uint64) {
		r.Note(mark(&raft.AppendEntriesRequest{Term: term, PrevLogEntry: 6}, storedMark))
	}
	written := func(r *Received, term uint64) { r.noteWritten(term, 6) }
	for i, steps := range [][2]func(*Received, uint64){{stored, written}, {written, stored}} {
		r := new(Received)
		r.Note(earlyMessage(6, nil))
		steps[0](r, 1)
		r.Note(&raft.AppendEntriesRequest{Term: 2, Entries: []*raft.Log{{Index: 6, Term: 2}}})
		steps[0](r, 1)
		if steps[1](r, 2); r.Ready() != 0 {
			t.Errorf("order %d: the entry of term 2 is committed with a disk of term 1", i)
		}
		if steps[0](r, 2); r.Ready() != 6 {
			t.Errorf("order %d: the entry is not committed with two disks of term 2", i)
		}
	}
}

// noticeRecorder is the leader's connection to a follower. It describes each message.
type noticeRecorder []string

func (r *noticeRecorder) send(req *raft.AppendEntriesRequest) {
	*r = append(*r, fmt.Sprintf("%s with commit %d", req.Leader, req.LeaderCommitIndex)) //lint:ignore SA1019 see mark
}

// A client of n2 waits for entry 101. The follower gets a stored notice only if its ack has allowed that.
func TestNoticesOfOneEntry(t *testing.T) {
	for extended, want := range map[bool][]string{
		true:  {"early append with commit 100", "stored notice with commit 100", "commit notice with commit 101"},
		false: {"early append with commit 100", "commit notice with commit 101"},
	} {
		var got noticeRecorder
		leader, follower := new(Transport), newEarlyFollower("n2", raft.AppendEntriesRequest{Term: 1})
		leader.appends.Store(&earlyAppends{term: 1, followers: []*earlyFollower{follower}})
		leader.AnnounceCommit(1, 100, "")
		follower.use(&got)
		follower.replied(ack{end: position{100, 1}, success: true, extended: extended})
		got = nil
		leader.BeforeAppend(entries(101, 101))
		leader.AnnounceStored(entries(101, 101)[0], "n2")
		follower.replied(ack{end: position{101, 1}, success: true})
		leader.AnnounceCommit(1, 101, "n2")
		if !slices.Equal(got, want) {
			t.Errorf("extended %v: the follower got %q, want %q", extended, got, want)
		}
	}
}

// Messages wait for the writer. A newer commit notice replaces an older one, but neither kind of notice replaces the other.
func TestStoredNoticeThatWaitsIsKept(t *testing.T) {
	s := newAppendStream(nil)
	s.writing = true
	notice := commitMessage(raft.AppendEntriesRequest{Term: 1}, 6)
	s.send(notice)
	s.send(mark(&raft.AppendEntriesRequest{PrevLogEntry: 6, PrevLogTerm: 1, LeaderCommitIndex: 4}, storedMark))
	s.send(notice)
	s.send(notice)
	if got, want := string(s.queue), streamNotice+streamStored+streamNotice; got != want {
		t.Errorf("the queue is %q, want %q", got, want)
	}
}

// An entry of the old leader never reached this node's log. When the node leads, its reads do not wait for that entry.
func TestNewLeaderExpectsNothingOfTheOldOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNetwork(t).startTransport(t, "n2")
		node.Received.Note(earlyMessage(6, nil))
		if node.Lead(2, nil); node.Received.Pending() {
			t.Error("the entry is still pending")
		}
	})
}
