package peer

import (
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/simnet"
)

// The leader n1 gave n3 a vote and died. n3 has that entry, and n2 does not: in its list n3 is an observer, or missing. n2
// cannot be elected, because n3 has the longer log, and n3 needs the vote of n2. It gets the vote, and leads.
func TestServerWithoutTheNewMemberListVotes(t *testing.T) {
	for name, old := range map[string]raft.Configuration{
		"candidate is an observer": members("n1", "n2", "-n3"),
		"candidate is missing":     members("n1", "n2"),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork(t)
				n2 := newServer(t, "n2", old)
				n3 := newServer(t, "n3", old, members("n1", "n2", "n3"))
				n2.start(t, n, nil)
				n3.start(t, n, nil)
				if leader, _ := leaderOf(t, n2, n3); leader != n3 {
					t.Errorf("%s leads, want n3, which has the longer log", leader.id)
				}
				n3.apply(t, "x")
			})
		})
	}
}

// n4 asks n2 for its vote, and for its pre-vote. n2 has never heard of n4 and has no leader. It votes for n4 when the log of
// n4 is as long as its own, and not when it is shorter.
func TestVoteDependsOnTheLogAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		list := members("n1", "n2", "n3")
		n2 := newServer(t, "n2", list, list, list) // three entries
		n2.start(t, n, nil)
		n4 := NewTransport(n.start(t, "n4", nil, Handlers{}), "n4", simnet.Addr("n4"))
		defer n4.Close()
		address := raft.ServerAddress(simnet.Addr("n2"))
		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n4"), Addr: []byte(simnet.Addr("n4"))}
		term := uint64(1000) // higher than that of n2, which tries to be elected itself
		for last, want := range map[uint64]bool{2: false, 3: true} {
			var preVote raft.RequestPreVoteResponse
			term++
			err := n4.RequestPreVote("n2", address, &raft.RequestPreVoteRequest{RPCHeader: header, Term: term, LastLogIndex: last, LastLogTerm: 1}, &preVote)
			if err != nil || preVote.Granted != want {
				t.Errorf("pre-vote for a log of %d entries: %+v, %v, want granted %v", last, preVote, err, want)
			}
			var vote raft.RequestVoteResponse
			err = n4.RequestVote("n2", address, &raft.RequestVoteRequest{RPCHeader: header, Term: term, LastLogIndex: last, LastLogTerm: 1}, &vote)
			if err != nil || vote.Granted != want {
				t.Errorf("vote for a log of %d entries: %+v, %v, want granted %v", last, vote, err, want)
			}
		}
	})
}

// n1 and n3 have swapped their addresses within a term, and both ask n2 for its vote from the same one. n2 has raft's own
// record of votes, as a member of an earlier release has. Only the first gets the vote.
func TestVoterTellsCandidatesWithOneAddressApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		newServer(t, "n2", members("n1", "n2", "n3")).start(t, n, nil)
		for _, id := range []string{"n1", "n3"} {
			header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte("swapped:2888")}
			req, resp := raft.RequestVoteRequest{RPCHeader: header, Term: 5, LastLogIndex: 1, LastLogTerm: 1}, raft.RequestVoteResponse{}
			err := n.startMember(t, id, Handlers{}).RequestVote("n2", raft.ServerAddress(simnet.Addr("n2")), &req, &resp)
			if err != nil || resp.Granted != (id == "n1") {
				t.Errorf("vote for %s: granted %v, %v", id, resp.Granted, err)
			}
		}
	})
}
