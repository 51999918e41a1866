package reconfig

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/base/poll"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// ZooKeeper accepts a new voter that does not run yet, if a majority of the new voters runs. Grove invites such a member:
// it adds an observer, and records with txn.Invite that the member is to get a vote. The leader gives the vote when the
// member has the log; see votes.go. Until then the member counts for no majority, so it cannot hold up a write.
//
// Only a request in ZooKeeper's form, with two ports, invites. The short form is Grove's own. Its users, such as
// 'grove member add', rely on the new voter having the log when they get the reply.

// applyTimeout limits the wait until this server has applied a record of the change. The record may be lost with a leader.
const applyTimeout = time.Second

// chooseInvited drops the invitations from the plan unless a majority of the new voters runs and has the log. The change
// then waits for the new voters.
func (c *change) chooseInvited(ctx context.Context) {
	if len(c.plan.Invite) > 0 && !c.haveMajority(ctx) {
		c.plan.Invite = nil
	}
}

// futureVoters returns the members that are to vote after the change, and whether one of them waits for its vote.
func (c *change) futureVoters() (voters []sdk.Member, pending bool) {
	c.Store.View(func(s *fsm.State) { voters, pending = s.Roster.Voters(&c.plan) })
	return voters, pending
}

// haveMajority reports whether a majority of the future voters runs and has the log.
func (c *change) haveMajority(ctx context.Context) bool {
	voters, _ := c.futureVoters()
	peers := make([]cluster.Member, len(voters))
	for i, m := range voters {
		peers[i] = peer(m)
	}
	return c.Log.HaveMajority(ctx, peers)
}

// promoteInvited gives votes at once to the invited members that have the log, if other members leave. Otherwise few voters
// might remain until the leader gives those votes, and the leader would change the list during the removals.
func (c *change) promoteInvited(ctx context.Context) error {
	if len(c.plan.Remove) == 0 {
		return nil
	}
	for _, id := range slices.Clone(c.plan.Invite) {
		err := c.advance(c.Log.GiveVote(ctx, cluster.Member{ID: id, Addr: c.address(id)}, c.basedOn))
		switch {
		case err == nil:
			c.plan.Invite = slices.DeleteFunc(c.plan.Invite, func(invited string) bool { return invited == id })
		case errors.Is(err, membership.ErrChanged):
			return err
		}
	}
	return nil
}

// invite records the remaining invitations in the log, and waits until this server has applied them.
func (c *change) invite(ctx context.Context) error {
	if len(c.plan.Invite) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.JoinTimeout)
	defer cancel()
	for {
		if err := c.Proposer.Propose(ctx, txn.Txn{Kind: txn.Invite, Op: sdk.Op{Members: c.request}}); err != nil {
			return err
		}
		c.begun = true
		if poll.Until(ctx, c.Scale.Of(applyTimeout), func() bool { return store.Get(c.Store, c.allInvited) }) {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("note which members become voters: %w", ctx.Err())
		}
	}
}

// allInvited reports whether each member that the plan invites is invited, has its vote, or has left.
func (c *change) allInvited(s *fsm.State) bool {
	invited := s.Roster.Invited()
	return !slices.ContainsFunc(s.Roster.Members(), func(m sdk.Member) bool {
		return m.Observer && slices.Contains(c.plan.Invite, m.ID) && !slices.ContainsFunc(invited, func(i sdk.Member) bool { return i.ID == m.ID })
	})
}

// demote turns invited members into plain observers. It removes each and adds it again, because the leader may be giving it
// the vote: one of the two then finds that the list has changed.
func (c *change) demote(ctx context.Context) error {
	for _, m := range c.plan.Demote {
		if err := c.advance(c.Log.Remove(ctx, m.ID, c.basedOn)); err != nil {
			return err
		}
		if err := c.advance(c.Log.AddObserver(ctx, peer(m), c.basedOn)); err != nil {
			return fmt.Errorf("member %s is removed, and not added again as an observer: %w", m.ID, err)
		}
	}
	return nil
}

// checkRemovals refuses to remove a voter while another member waits for its vote, unless a majority of the future voters
// already votes. Otherwise fewer servers than the operator asked for could acknowledge a write.
func (c *change) checkRemovals(ctx context.Context) error {
	if !slices.ContainsFunc(c.Store.Members(), func(m sdk.Member) bool { return !m.Observer && slices.Contains(c.plan.Remove, m.ID) }) {
		return nil
	}
	c.awaitOwnSteps(ctx)
	voters, pending := c.futureVoters()
	voting := 0
	for _, m := range voters {
		if !m.Observer {
			voting++
		}
	}
	if pending && (2*voting <= len(voters) || !c.haveMajority(ctx)) {
		return fmt.Errorf("%w: %w", membership.ErrNoMajority, errVotesPending)
	}
	return nil
}

// awaitOwnSteps waits until this server has applied the steps so far, and reports whether it has in time.
func (c *change) awaitOwnSteps(ctx context.Context) bool {
	return poll.Until(ctx, c.Scale.Of(applyTimeout), func() bool { return c.Log.Status().MembersIndex >= c.basedOn })
}
