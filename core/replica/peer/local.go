package peer

import (
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"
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
