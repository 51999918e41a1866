package core

import (
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/sdk"
)

// leaderWait returns how long a member without a leader keeps its clients: enough for several rounds of an election.
func (c *Config) leaderWait() time.Duration { return max(sdk.OutageDelay, 6*c.raftTimeout()) }

// election decides what becomes of the clients of a member that has lost its leader. The member cannot tell an election
// from being cut off. So it keeps each client only as long as that client could still keep its session elsewhere.
type election struct{ *Node }

var errSentAway = fmt.Errorf("%w: %w", sdk.ErrSessionClosed, errNoLeader)

// unwell reports whether the cause lies with this member, so that its clients need not wait for the next leader.
func (e election) unwell() bool {
	log, trouble := e.log.Status(), e.log.Trouble()
	return trouble != "" && trouble != replica.NoQuorum || log.DiskError != nil || log.Halted != nil ||
		errors.Is(log.NoLeader, membership.ErrRemoved) || e.opener.isRemoved()
}

// dismissUrgent closes the connections of the sessions that have only a third of their timeout left.
func (e election) dismissUrgent() {
	e.connections.endEach(func(s *session.Served) {
		if s.MustMove() {
			e.dismiss(s)
		}
	})
}

// giveUp stops serving, and closes all connections.
func (e election) giveUp() {
	e.leadership.refuse(errNoLeader)
	e.proposer.lost.Add(e.proposedWrites())
	e.accounts.failAll()
	e.opener.pending.failAll(errElecting)
	e.connections.endEach(e.dismiss)
}

// dismiss closes a connection, unless it waits only for its change of the members.
func (e election) dismiss(s *session.Served) {
	if e.reconfig.Keeps(s.Info().ID) {
		s.EndWaiting(errSentAway)
		return
	}
	s.End(errSentAway)
}
