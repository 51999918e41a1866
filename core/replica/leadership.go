package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/coretest/planted"
	"github.com/grove-coordination/grove/core/replica/cluster"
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

// maxStoredNotice is the size of the largest entry for which the leader sends a stored notice. Beside the write of a larger
// one, the saved round trip does not count.
const maxStoredNotice = 4 << 10

// afterAppend sends a stored notice to the follower whose client waits for an entry, if the two are a majority; see
// peer/stored_notices.go. It sends none while more records wait, because that would delay their write. While entries
// overlap, every such follower gets a notice for every entry.
//
// Raft's main goroutine calls it when entries are on this node's disk, so the members cannot change meanwhile.
func (l *leadership) afterAppend(entries []*raft.Log) {
	entry, p := entries[0], l.proposer.Load()
	if p == nil {
		return
	}
	overlaps := p.onStored(entries)
	if entry.Type != raft.LogCommand || l.raft.State() != raft.Leader {
		return
	}
	if overlaps {
		l.noticeAll(entry)
		return
	}
	if len(entry.Data) > maxStoredNotice || p.hasQueued() {
		return
	}
	if origin := p.lastFollower(); origin != "" && (areMajority(l.raft.servers(), l.cfg.ID, origin) || planted.Is("notice-to-anyone")) {
		l.noticed.Store(entry.Index)
		p.noteStoredNotice()
		l.transport.AnnounceStored(entry, origin)
	}
}

// noticeAll sends a stored notice to each follower that is a majority with this node.
func (l *leadership) noticeAll(entry *raft.Log) {
	servers := l.raft.servers()
	for _, m := range servers {
		if id := string(m.ID); id != l.cfg.ID && areMajority(servers, l.cfg.ID, id) {
			l.noticed.Store(entry.Index)
			l.transport.AnnounceStoredAfar(entry, id)
		}
	}
}

// areMajority reports whether more than half of the voters have one of the ids.
func areMajority(members []raft.Server, ids ...string) bool {
	voters, named := 0, 0
	for _, m := range members {
		if m.Suffrage != raft.Voter {
			continue
		}
		if voters++; slices.Contains(ids, string(m.ID)) {
			named++
		}
	}
	return 2*named > voters || planted.Is("half-is-majority") && 2*named == voters
}

// ErrNoVoter is returned by HandOverTo for an observer or a stranger.
var ErrNoVoter = errors.New("no voter has this id")

// HandOverTo transfers the leadership to a voter. It first asks whether that one can lead, because raft takes no writes
// while it tries.
func (l *Log) HandOverTo(ctx context.Context, id string) error {
	isVoter := func(m cluster.Member) bool { return m.ID == id && !m.Observer }
	if !slices.ContainsFunc(l.members.Members(), isVoter) {
		return fmt.Errorf("%q: %w", id, ErrNoVoter)
	}
	successors := l.members.Successors(ctx, l.raft.scale.Of(answerTime)) // writes wait this long if another voter is silent
	if !slices.ContainsFunc(successors, isVoter) {
		successors = l.members.Successors(ctx, hangTimeout)
	}
	i := slices.IndexFunc(successors, isVoter)
	if i < 0 {
		return fmt.Errorf("%s does not answer, or applies no entries", id)
	}
	return l.raft.transferTo(ctx, successors[i].Server())
}
