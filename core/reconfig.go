package core

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/roster"
	"github.com/grove-coordination/grove/sdk"
)

// reconfiguration changes the members of the cluster for one client, step by step. Each step names the member list that the
// step before has made. When another node has changed the members in between, the log refuses the step.
type reconfiguration struct {
	node    *Node
	plan    roster.Plan
	change  *sdk.Reshape // what the client asks for
	level   uint64       // feature level of the cluster
	version int64        // zxid of the member list for which the plan was made
	after   uint64       // index of the member list on which the next step is based
	holds   bool         // it holds back the member list, see hold.go
	added   []sdk.Member // members that this reconfiguration has added, or may have added

	session int64  // of the client that asks for it
	leader  string // when the removals begin
	term    uint64 // of this leader
}

// errNotCaughtUp is the outcome when an added member has not copied the log within Config.JoinTime.
var errNotCaughtUp = errors.New("it has not copied the log in time")

// carryOut first adds members, then gives votes, and removes members last. When an added member does not copy the log in
// time, carryOut removes the added members again, so that the cluster is as before.
func (r *reconfiguration) carryOut(ctx context.Context) error {
	if err := r.checkNewVoters(ctx); err != nil {
		return err
	}
	err := r.addMembers(ctx)
	if err == nil {
		err = r.promoteReady(ctx)
	}
	if err == nil {
		err = r.invite(ctx)
	}
	if err == nil {
		err = r.checkRemovals(ctx)
	}
	if err != nil {
		return errors.Join(err, r.undo(ctx))
	}
	return r.removeMembers(ctx)
}

// step notes the index of the member list that a step has made.
func (r *reconfiguration) step(now uint64, err error) error {
	if err == nil {
		r.after = now
	}
	return err
}

// errAbsent is the outcome when a new voter does not run. Waiting for it would keep the client until it gives up.
var errAbsent = errors.New("it does not run there: start it first, or add it as an observer")

// checkNewVoters refuses new voters that do not run. Nothing is changed yet.
func (r *reconfiguration) checkNewVoters(ctx context.Context) error {
	for _, m := range r.plan.Add {
		if !slices.Contains(r.plan.Promote, m.ID) || slices.Contains(r.plan.Invite, m.ID) {
			continue
		}
		if err := r.node.log.CheckRuns(ctx, cluster.Member{ID: m.ID, Addr: m.Addr}); err != nil {
			return fmt.Errorf("member %s at %s: %w (%w)", m.ID, m.Addr, errAbsent, err)
		}
	}
	return nil
}

// addMembers adds the members that join, as observers, changes the addresses of members that move, and gives votes.
func (r *reconfiguration) addMembers(ctx context.Context) error {
	if err := r.demote(ctx); err != nil {
		return err
	}
	for i, m := range slices.Concat(r.plan.Add, r.plan.Move) {
		err := r.step(r.node.log.AddObserver(ctx, cluster.Member{ID: m.ID, Addr: m.Addr}, r.after))
		if i < len(r.plan.Add) && !errors.Is(err, membership.ErrChanged) {
			r.added = append(r.added, m)
		}
		if err != nil {
			return err
		}
	}
	for _, id := range r.plan.Promote {
		if slices.Contains(r.plan.Invite, id) {
			continue
		}
		if err := r.promote(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

func (r *reconfiguration) promote(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, r.node.cfg.JoinTime)
	defer cancel()
	err := r.step(r.node.log.Promote(ctx, id, r.after))
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("member %s at %s: %w: %s (%w)", id, r.addr(id), errNotCaughtUp, r.whereabouts(id), err)
	}
	return err
}

func (r *reconfiguration) addr(id string) string {
	r.node.mu.RLock()
	defer r.node.mu.RUnlock()
	for _, m := range r.node.roster.Members() {
		if m.ID == id {
			return m.Addr
		}
	}
	return "an unknown address"
}

// whereabouts says what this node knows of a member that has not copied the log. The leader has a connection with each
// follower.
func (r *reconfiguration) whereabouts(id string) string {
	switch now := r.node.log.Status(); {
	case now.Leader != r.node.cfg.ID:
		return "only the leader knows whether it is connected"
	case slices.Contains(now.Followers, id):
		return "it is connected to the leader, and still copies the log"
	}
	return "it is not connected to the leader: check that it runs at this address"
}
