package peer

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/simnet"
)

// message is one of the leader of a term, with entries of one byte from an index on.
func message(term, commit uint64, from uint64, count int) *raft.AppendEntriesRequest {
	req := MarkNotice(&raft.AppendEntriesRequest{Term: term, LeaderCommitIndex: commit})
	for i := range uint64(count) {
		req.Entries = append(req.Entries, &raft.Log{Index: from + i, Term: term, Data: []byte{byte(term)}})
	}
	return req
}

// Messages come over several connections, so in any order. Only entries that the leader of their term has called committed
// are returned, and only without a gap.
func TestReceivedEntriesAreReturnedWhenCommitted(t *testing.T) {
	for _, test := range []struct {
		what     string
		messages []*raft.AppendEntriesRequest
		after    uint64
		want     []uint64
	}{
		{"not committed yet", []*raft.AppendEntriesRequest{message(1, 4, 5, 2)}, 4, nil},
		{"committed later", []*raft.AppendEntriesRequest{message(1, 4, 5, 2), message(1, 5, 0, 0)}, 4, []uint64{5}},
		{"called committed before they arrive", []*raft.AppendEntriesRequest{message(1, 6, 0, 0), message(1, 4, 5, 2)}, 4, []uint64{5, 6}},
		{"sent twice", []*raft.AppendEntriesRequest{message(1, 4, 5, 2), message(1, 6, 5, 2), message(1, 7, 7, 1)}, 4, []uint64{5, 6, 7}},
		{"known in part", []*raft.AppendEntriesRequest{message(1, 7, 5, 3)}, 6, []uint64{7}},
		{"one is missing", []*raft.AppendEntriesRequest{message(1, 7, 6, 2)}, 4, nil},
		{"a gap between them", []*raft.AppendEntriesRequest{message(1, 9, 5, 2), message(1, 9, 8, 2)}, 4, nil},
		{"sent again from further back", []*raft.AppendEntriesRequest{message(1, 9, 7, 2), message(1, 9, 5, 4)}, 4, []uint64{5, 6, 7, 8}},
		{"of a leader that failed", []*raft.AppendEntriesRequest{message(1, 4, 5, 2), message(2, 6, 0, 0)}, 4, nil},
		{"late, of an older leader", []*raft.AppendEntriesRequest{message(2, 5, 5, 1), message(1, 9, 6, 2)}, 4, []uint64{5}},
	} {
		t.Run(test.what, func(t *testing.T) {
			r := Received{Changed: make(chan struct{}, 1)}
			for _, m := range test.messages {
				r.Note(m)
			}
			var got []uint64
			for _, entry := range r.Committed(test.after) {
				got = append(got, entry.Index)
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("entries %d, want %d", got, test.want)
			}
			if len(got) > 0 && len(r.Changed) == 0 {
				t.Error("nobody is told of them")
			}
		})
	}
}

// A node that applies nothing keeps only so much.
func TestReceivedIsBounded(t *testing.T) {
	r := Received{Changed: make(chan struct{}, 1)}
	for i := range uint64(10) {
		r.Note(message(1, 0, 1+i*maxReceived/2, maxReceived/2))
		if len(r.entries) > maxReceived || r.bytes != len(r.entries) {
			t.Fatalf("%d entries with %d bytes", len(r.entries), r.bytes)
		}
	}
	r.Forget(1 << 40)
	if len(r.entries) != 0 || r.bytes != 0 {
		t.Errorf("%d entries with %d bytes are left", len(r.entries), r.bytes)
	}
}

// Reads wait a little while an entry is pending. That ends when raft has passed on the entry, although the leader has not
// called it committed: a leader of the first release never does, nor does one that has died.
func TestNothingIsPendingThatRaftHasPassedOn(t *testing.T) {
	r := Received{Changed: make(chan struct{}, 1)}
	r.Note(message(1, 4, 5, 2))
	if r.Forget(5); !r.Pending() {
		t.Error("entry 6 is not pending")
	}
	if r.Forget(6); r.Pending() {
		t.Error("an entry is pending, and raft has passed on all")
	}
}

// A member that was removed gets one message about it, and no more entries. So raft itself must answer: it may not have
// written the entry yet.
func TestRaftAnswersNotifyCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		leader := NewTransport(n.start(t, "n1", nil, Handlers{}), "n1", simnet.Addr("n1"))
		removed := NewTransport(n.start(t, "n2", nil, Handlers{}), "n2", simnet.Addr("n2"))
		removed.Received.Note(message(1, 4, 5, 1))
		go func() {
			rpc := <-removed.Consumer()
			rpc.Respond(&raft.AppendEntriesResponse{Term: 1}, nil)
		}()
		if taken, err := leader.NotifyCommit(1, members("n2").Servers[0], 5); taken || err != nil {
			t.Errorf("taken %v, %v, and raft does not have the entry", taken, err)
		}
		for _, transport := range []*Transport{leader, removed} {
			if err := transport.Close(); err != nil {
				t.Error(err)
			}
		}
	})
}

// A commit that the leader has announced to all counts in an early append too: it may arrive before the notice.
func TestEarlyAppendsNameCommits(t *testing.T) {
	for mark, want := range map[string]int{earlyMark: 1, "": 0} {
		r := Received{Changed: make(chan struct{}, 1)}
		r.Note(message(1, 4, 5, 1))
		next := message(1, 5, 6, 1)
		next.Leader = []byte(mark) //lint:ignore SA1019 see MarkNotice
		r.Note(next)
		if got := len(r.Committed(4)); got != want {
			t.Errorf("a message marked %q calls %d entries committed, want %d", mark, got, want)
		}
	}
}
