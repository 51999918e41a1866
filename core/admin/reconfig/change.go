package reconfig

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/state/roster"
	"github.com/grove-coordination/grove/sdk"
)

// change carries out one plan, step by step. Each step is based on the member list that the step before made. The log
// refuses a step if another server has changed the members in between.
type change struct {
	*Config
	kept *atomic.Int64 // Service.kept

	session int64 // of the client that asked
	request *sdk.Reshape
	plan    roster.Plan
	version int64 // of the member list for which the plan was made

	basedOn uint64       // the index of the member list on which the next step is based
	begun   bool         // a step has succeeded, or has begun to wait for a member
	holds   bool         // the change holds back the member list; see hold.go
	added   []sdk.Member // the members that the change has added, or may have added

	leader string // when the removals begin
	term   uint64 // of that leader
}

// run carries out the plan, and returns how the session answers.
func (c *change) run(ctx context.Context) (session.Verdict, error) {
	c.request.Version = c.version // Apply then knows whether the steps have written the list
	c.Logger.Info("reconfiguration starts", "add", c.plan.Add, "move", c.plan.Move, "promote", c.plan.Promote, "remove", c.plan.Remove)
	c.chooseInvited(ctx)
	c.beginHold(ctx)
	if err := c.runSteps(ctx); err != nil {
		c.cancelHold(ctx)
		return session.Verdict{}, err
	}
	if c.removesLeaderOrSelf() {
		return c.finishRemoval(ctx), nil
	}
	return session.Verdict{}, nil
}

// runSteps adds members, then gives votes, and removes members last. If a step before the removals fails, it removes the
// added members again.
func (c *change) runSteps(ctx context.Context) error {
	if err := c.checkNewVoters(ctx); err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{c.demote, c.addObservers, c.promote, c.promoteInvited, c.invite, c.checkRemovals} {
		if err := step(ctx); err != nil {
			return errors.Join(err, c.undo(ctx))
		}
	}
	return c.removeMembers(ctx)
}

// advance takes the result of a step, and bases the next step on it.
func (c *change) advance(index uint64, err error) error {
	if err == nil {
		c.basedOn = index
		c.begun = true
	}
	return err
}

// checkNewVoters refuses new voters that do not run, before anything has changed.
func (c *change) checkNewVoters(ctx context.Context) error {
	for _, m := range c.plan.Add {
		if !c.waitsFor(m.ID) {
			continue
		}
		if err := c.Log.CheckRuns(ctx, peer(m)); err != nil {
			return fmt.Errorf("member %s at %s: %w (%w)", m.ID, m.Addr, errNotRunning, err)
		}
	}
	return nil
}

// waitsFor reports whether a member must get its vote before the change is answered.
func (c *change) waitsFor(id string) bool {
	return slices.Contains(c.plan.Promote, id) && !slices.Contains(c.plan.Invite, id)
}

// addObservers adds the new members without votes, and changes the addresses of members that move.
func (c *change) addObservers(ctx context.Context) error {
	for i, m := range slices.Concat(c.plan.Add, c.plan.Move) {
		err := c.advance(c.Log.AddObserver(ctx, peer(m), c.basedOn))
		if i < len(c.plan.Add) && !errors.Is(err, membership.ErrChanged) {
			c.added = append(c.added, m)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// promote gives votes to the new voters, each as soon as it has copied the log.
func (c *change) promote(ctx context.Context) error {
	for _, id := range c.plan.Promote {
		if !c.waitsFor(id) {
			continue
		}
		if err := c.promoteOne(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

func (c *change) promoteOne(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, c.JoinTimeout)
	defer cancel()
	c.begun = true
	err := c.advance(c.Log.Promote(ctx, id, c.basedOn))
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("member %s at %s: %w: %s (%w)", id, c.address(id), errNotCaughtUp, c.diagnose(id), err)
	}
	return err
}

// address returns the address that a member has after the change.
func (c *change) address(id string) string {
	for _, m := range slices.Concat(c.plan.Add, c.plan.Move, c.Store.Members()) {
		if m.ID == id {
			return m.Addr
		}
	}
	return "an unknown address"
}

// diagnose says what this server knows about a member that has not copied the log.
func (c *change) diagnose(id string) string {
	switch status := c.Log.Status(); {
	case status.Leader != c.ID:
		return "only the leader knows whether it is connected"
	case slices.Contains(status.Followers, id):
		return "it is connected to the leader, and still copies the log"
	}
	return "it is not connected to the leader: check that it runs at this address"
}

// peer returns a member as the log identifies it.
func peer(m sdk.Member) cluster.Member { return cluster.Member{ID: m.ID, Addr: m.Addr} }
