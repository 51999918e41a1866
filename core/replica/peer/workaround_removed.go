package peer

import (
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/coretest/planted"
)

// Workaround: a server of hashicorp/raft never campaigns without a vote in its newest member list, even if that list is not
// committed. Ongaro's thesis (4.2.2) says that it must. The leader of two voters removes itself, writes the list, and loses
// its leadership before the other voter has the list. The other voter needs its vote and does not get it, because its log is
// shorter.
//
// Without it such a cluster never has a leader again, although all members run. No issue of hashicorp/raft is known. Delete
// this file when raft campaigns in this case.
//
// Raft does not count the node's own vote. As the leader the node commits the list, and then steps down.

// notePreVote notes that a candidate asks for a pre-vote in a term, and so counts this node as a voter. It does not wait.
func (t *Transport) notePreVote(term uint64) {
	select {
	case t.preVotes <- term:
	default: // the candidate will ask again
	}
}

// campaignWhileRemoved begins an election when a candidate needs this node, whose removal may not be committed. It first
// asks for pre-votes, so that it does not disturb a working leader. It ends with Close.
func (t *Transport) campaignWhileRemoved(l *local) {
	for {
		select {
		case <-t.ctx.Done():
			return
		case term := <-t.preVotes:
			if !l.removalIsOpen(t.self) || !t.winsPreVote(l, max(term, l.CurrentTerm()+1)) || !l.removalIsOpen(t.self) {
				continue
			}
		}
		request := &raft.TimeoutNowRequest{RPCHeader: t.appendHeader(0).RPCHeader}
		select {
		case t.messages <- raft.RPC{Command: request, RespChan: make(chan raft.RPCResponse, 1)}:
		case <-t.ctx.Done():
		}
	}
}

// removalIsOpen reports whether this node is a follower without a leader, has no vote in its newest member list, and does
// not know that the list is committed.
func (l *local) removalIsOpen(self raft.ServerID) bool {
	if planted.Is("early-member-list") { // the campaign would repair what that bug does
		return false
	}
	if _, leader := l.LeaderWithID(); leader != "" || l.State() != raft.Follower || l.isVoter(self) {
		return false
	}
	for index := l.LastIndex(); index > l.AppliedIndex(); index-- {
		var entry raft.Log
		if l.log.GetLog(index, &entry) != nil {
			return false
		}
		if entry.Type == raft.LogConfiguration {
			return true
		}
	}
	return false
}

// winsPreVote reports whether a majority of the voters would vote for this node in a term.
func (t *Transport) winsPreVote(l *local, term uint64) bool {
	last, voters := l.LastIndex(), l.voters()
	request := raft.RequestPreVoteRequest{
		RPCHeader: t.appendHeader(term).RPCHeader, Term: term, LastLogIndex: last, LastLogTerm: l.termAt(last),
	}
	var granted atomic.Int32
	var asking sync.WaitGroup
	for _, voter := range voters {
		asking.Go(func() {
			var reply raft.RequestPreVoteResponse
			if t.sendPreVote(voter.ID, voter.Address, &request, &reply) == nil && reply.Granted {
				granted.Add(1)
			}
		})
	}
	asking.Wait()
	return 2*int(granted.Load()) > len(voters)
}
