package peer

import (
	"errors"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/internal/planted"
)

// A node that has lost entries to damage may have acknowledged them. Raft would compare a candidate's log with what is
// left, and could elect one that lacks committed entries. So the transport compares it with what the node had.

var errLostEntries = errors.New("this node has lost entries to damage, and does not lead until it has copied them")

// lostEntries is the part of disk.Store that knows of such a loss.
type lostEntries interface {
	LostEntries() (term, index uint64, lost bool)
}

// admission is the part of disk.Store that knows when a node without data was admitted. Such a node counts as one that has
// lost the entries up to there.
type admission interface {
	BeforeAdmission(term, index uint64) bool
	LacksAdmission() bool
}

// hadMore reports whether this node has lost entries, and had a log that was more up to date than one with the given end.
func (l *local) hadMore(end position) bool {
	store, ok := l.log.(lostEntries)
	if !ok || planted.Is("vote-after-damage") {
		return false
	}
	term, index, lost := store.LostEntries()
	return lost && (end.term < term || end.term == term && end.index < index)
}

// hasLostEntries reports whether this node lacks entries that it had. The node is nil before Attach.
func (l *local) hasLostEntries() bool {
	if l == nil {
		return false
	}
	store, ok := l.log.(admission)
	return l.hadMore(position{}) || ok && store.LacksAdmission()
}

// mayLack reports whether a candidate whose log has the given end may lack entries that this node knows of and does not
// have.
func (l *local) mayLack(end position) bool {
	store, ok := l.log.(admission)
	return l.hadMore(end) || ok && store.BeforeAdmission(end.term, end.index)
}

// refuseAfterLoss answers a message that this node must refuse because it has lost entries, and reports whether it has.
func (l *local) refuseAfterLoss(message *raft.RPC) bool {
	switch req := message.Command.(type) {
	case *raft.RequestVoteRequest:
		if l.mayLack(position{req.LastLogIndex, req.LastLogTerm}) {
			message.Respond(&raft.RequestVoteResponse{Term: l.CurrentTerm()}, nil)
			return true
		}
	case *raft.RequestPreVoteRequest:
		if l.mayLack(position{req.LastLogIndex, req.LastLogTerm}) {
			message.Respond(&raft.RequestPreVoteResponse{Term: l.CurrentTerm()}, nil)
			return true
		}
	case *raft.TimeoutNowRequest:
		if l.hasLostEntries() {
			message.Respond(new(raft.TimeoutNowResponse), errLostEntries)
			return true
		}
	}
	return false
}
