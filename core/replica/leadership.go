package replica

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// leadership serves the other members while this node leads: it takes their streams of records, and confirms their reports.
// The goroutines of the port call it, and end with the port.
type leadership struct {
	cfg       *Config
	raft      *raftNode
	transport *peer.Transport
	members   *membership.Node
	fsm       *fsm

	proposer atomic.Pointer[proposer] // nil, except between Machine.Lead and Follow. Only the router sets it
	noticed  atomic.Uint64            // index of the last entry for which this leader has sent a stored notice
}

// leads reports whether this node leads, and has applied everything committed before its term.
func (l *leadership) leads() bool { return l.proposer.Load() != nil }

// serveFollower serves a follower's stream until it ends. The leader refuses it, and the follower tries again, when this
// node does not lead in the term that the follower expects.
func (l *leadership) serveFollower(s *peer.FollowerStream) {
	p := l.proposer.Load()
	if p == nil || p.term != s.Term || !l.mayForward(s.From) {
		l.cfg.Logger.Debug("refused the stream of a follower", "follower", s.From, "term", s.Term)
		return
	}
	err := p.serve(s, func(data []byte) { l.fsm.machine.Report(s.From, data) })
	l.cfg.Logger.Debug("the stream of a follower ended", "follower", s.From, "term", s.Term, "error", err)
}

// mayForward reports whether the leader accepts the stream of a node.
func (l *leadership) mayForward(id string) bool {
	return l.raft.isOtherMember(id) || l.members.IsLeaving(id)
}

// confirmReport takes the report of a member on the leader, and waits until a majority has answered a heartbeat after it.
func (l *leadership) confirmReport(ctx context.Context, from string, term uint64, report []byte) (peer.Confirmation, error) {
	p, received := l.proposer.Load(), time.Now()
	if p == nil || p.term != term || from != l.cfg.ID && !l.mayForward(from) {
		return peer.Confirmation{}, ErrNoLeader
	}
	if len(report) > 0 {
		l.fsm.machine.Report(from, slices.Clone(report))
	}
	ctx, cancel := context.WithTimeout(ctx, l.cfg.Scale.Of(staleTimeout))
	defer cancel()
	l.transport.HeartbeatNow()
	for {
		changed := l.transport.Contacts.Changed()
		if l.isFollowedSince(term, received) {
			return peer.Confirmation{Applied: l.fsm.newest.Load(), Forwarded: p.bytesFrom(from)}, nil
		}
		select {
		case <-changed:
		case <-p.finished:
			return peer.Confirmation{}, ErrNoLeader
		case <-ctx.Done():
			return peer.Confirmation{}, ctx.Err()
		}
	}
}

// isFollowedSince reports whether a majority of the voters was still in a term of this leader at a time, or later.
func (l *leadership) isFollowedSince(term uint64, since time.Time) bool {
	servers, inTerm := l.raft.servers(), []string{l.cfg.ID}
	for _, m := range servers {
		if c := l.transport.Contacts.Of(m.ID); c.Term == term && !c.Sent.Before(since) {
			inTerm = append(inTerm, string(m.ID))
		}
	}
	return areMajority(servers, inTerm...) && l.raft.CurrentTerm() == term
}
