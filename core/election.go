package core

import (
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk"
)

// leaderWait returns how long a member without a leader keeps its clients: enough for several rounds of an election.
func (c *Config) leaderWait() time.Duration { return max(sdk.OutageDelay, 6*c.raftTimeout()) }

// election decides what becomes of the clients of a member that has lost its leader. The member cannot tell an election
// from being cut off. So it keeps each client only as long as that client could still keep its session or lease elsewhere.
// The sender calls one method at a time.
type election struct {
	*Node
	shortestTTL time.Duration // of the clients' leases; 0: there is no lease
	scannedAt   int64         // the zxid at which shortestTTL was computed
}

var errSentAway = fmt.Errorf("%w: %w", sdk.ErrSessionClosed, errNoLeader)

// unwell reports whether the cause lies with this member, so that its clients need not wait for the next leader.
func (e *election) unwell() bool {
	log, trouble := e.log.Status(), e.log.Trouble()
	return trouble != "" && trouble != replica.NoQuorum || log.DiskError != nil || log.Halted != nil ||
		errors.Is(log.NoLeader, membership.ErrRemoved) || e.opener.isRemoved()
}

// dismissUrgent closes the connections of the sessions that have only a third of their timeout left. When leases are
// at risk, it also closes the connections that renew leases. It then refuses new sessions, because frontends open sessions
// for renewals.
func (e *election) dismissUrgent() {
	atRisk := e.leasesAtRisk()
	if atRisk && e.leadership.NotServing() == nil {
		e.refuseSessions()
	}
	e.connections.endEach(func(s *session.Served) {
		if s.MustMove() || atRisk && s.RenewsLeases() {
			e.dismiss(s)
		}
	})
}

// leasesAtRisk reports whether the member has had no leader for a third of the shortest lease. Clients usually renew after
// the first third, so they have the last third to find another member. A new term proves that the member reaches a majority.
func (e *election) leasesAtRisk() bool {
	log := e.log.Status()
	silence := e.leadership.leaderless()
	if !e.leadership.ledLast.Load() { // while a leader steps down, raft still reports the contact from before its term
		silence = max(silence, time.Since(log.LeaderContact))
	}
	if log.Term > e.leadership.lastTerm.Load() || silence < replica.Slowed(2*max(e.cfg.ElectionTimeout, e.cfg.raftTimeout())) {
		return false
	}
	e.store.View(e.scanLeases)
	return e.shortestTTL > 0 && silence >= e.shortestTTL/3
}

// scanLeases updates shortestTTL if the state has changed, which is rare without a leader.
func (e *election) scanLeases(s *fsm.State) {
	if s.Zxid == e.scannedAt {
		return
	}
	e.shortestTTL, e.scannedAt = 0, s.Zxid
	for lease := range tree.ClientLeases(s.Tree) {
		ttl := time.Duration(lease.TTL) * time.Millisecond
		if e.shortestTTL == 0 || ttl < e.shortestTTL {
			e.shortestTTL = ttl
		}
	}
}

// refuseSessions opens no more sessions until the member has a leader.
func (e *election) refuseSessions() {
	e.leadership.refuse(errNoLeader)
	e.opener.pending.failAll(errElecting)
}

// giveUp stops serving, and closes all connections.
func (e *election) giveUp() {
	e.refuseSessions()
	e.proposer.lost.Add(e.proposedWrites())
	e.accounts.failAll()
	e.connections.endEach(e.dismiss)
}

// dismiss closes a connection, unless it waits only for its change of the members.
func (e *election) dismiss(s *session.Served) {
	if e.reconfig.Keeps(s.Info().ID) {
		s.EndWaiting(errSentAway)
		return
	}
	s.End(errSentAway)
}
