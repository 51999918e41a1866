package peer

import (
	"errors"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/coretest/planted"
)

// local is the raft of this node and its log. The workarounds for received messages read both.
type local struct {
	*raft.Raft
	log        raft.LogStore
	fits       func(bytes int64) error // Transport.SnapshotFits
	installing atomic.Int32            // snapshots that raft has got and not answered
}

// Attach gives the transport the raft that uses it, and that raft's log. The caller attaches them once, before it starts
// the port. Attach starts a goroutine that ends with Close.
func (t *Transport) Attach(r *raft.Raft, log raft.LogStore) {
	l := &local{Raft: r, log: log, fits: t.SnapshotFits}
	t.local.Store(l)
	t.running.Go(func() { t.campaignWhileRemoved(l) })
}

// screen applies the workarounds to a message from one of raft's connections. It reports whether raft gets the message. If
// not, screen has answered it.
func (t *Transport) screen(message *raft.RPC) (pass bool) {
	l := t.local.Load()
	if l == nil {
		return true
	}
	if l.refuseAfterLoss(message) {
		return false
	}
	switch req := message.Command.(type) {
	case *raft.AppendEntriesRequest:
		if refusal := l.refuseConflict(req); refusal != nil {
			message.Respond(refusal, nil)
			return false
		}
		req = l.skipCompacted(req)
		if l.followsInstall(req) {
			message.Respond(new(raft.AppendEntriesResponse), errInstalling)
			return false
		}
		message.Command = req
	case *raft.InstallSnapshotRequest:
		l.guardInstall(t.ctx, message, req)
	case *raft.RequestPreVoteRequest:
		t.notePreVote(req.Term)
		l.nameKnownVoter(req)
	case *raft.TimeoutNowRequest:
		if err := l.mayElectNow(t.self, req); err != nil {
			message.Respond(new(raft.TimeoutNowResponse), err)
			return false
		}
	}
	return true
}

// voters returns the voters of the newest member list in the log.
func (l *local) voters() []raft.Server {
	members := slices.Clone(l.GetConfiguration().Configuration().Servers)
	return slices.DeleteFunc(members, func(s raft.Server) bool { return s.Suffrage != raft.Voter })
}

// isVoter reports whether a member has a vote in the newest member list in the log.
func (l *local) isVoter(id raft.ServerID) bool {
	return slices.ContainsFunc(l.voters(), func(s raft.Server) bool { return s.ID == id })
}

// termAt returns the term of an entry in the log, or 0 if the log does not have the entry.
func (l *local) termAt(index uint64) uint64 {
	var entry raft.Log
	if l.log.GetLog(index, &entry) != nil {
		return 0
	}
	return entry.Term
}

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
