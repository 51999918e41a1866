package core

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/sdk"
)

const (
	undoTries        = 5           // how often undoOne tries again after another node has changed the members
	newerMembersTime = time.Second // within which this node learns of a member list that the leader has
)

// undo removes the members that this reconfiguration has added, also after its client has gone, which ends ctx.
//
// An invited member is the exception. The client may repeat its request at another node, which finds the member in the list
// and answers without changing the list. A late removal would take back what that node has acknowledged.
func (r *reconfiguration) undo(ctx context.Context) error {
	for _, m := range r.added {
		within := ctx
		if !slices.Contains(r.plan.Invite, m.ID) {
			within = context.WithoutCancel(ctx)
		}
		if within.Err() != nil {
			continue
		}
		if err := r.undoOne(within, m); err != nil {
			return err
		}
	}
	return nil
}

// undoOne removes an added member. When another node has changed the members in between, undoOne waits for the newer member
// list. If the member has a vote or another address there, the other node has changed it, and undoOne leaves it alone.
func (r *reconfiguration) undoOne(ctx context.Context, m sdk.Member) (err error) {
	for range undoTries {
		err = r.step(r.node.log.Remove(ctx, m.ID, r.after))
		if !errors.Is(err, membership.ErrChanged) {
			return err
		}
		if r.awaitNewerMembers(ctx) && !r.isUnchanged(m) {
			return nil
		}
	}
	// %v and not %w: codeOf takes the code from the error because of which the member is removed.
	return fmt.Errorf("member %s at %s may still be in the member list: check it with 'grove member list': %v", m.ID, m.Addr, err)
}

// awaitNewerMembers waits for a newer member list and bases the next step on it; false when there is none in time.
func (r *reconfiguration) awaitNewerMembers(ctx context.Context) bool {
	return until(ctx, newerMembersTime, func() bool {
		now := r.node.log.Status().MembersIndex
		newer := now > r.after
		r.after = max(r.after, now)
		return newer
	})
}

// isUnchanged reports whether an added member is still an observer at the same address. Call awaitNewerMembers before: then
// this node has a member list that is at least as new as the one on which the next step is based.
func (r *reconfiguration) isUnchanged(m sdk.Member) bool {
	r.node.mu.RLock()
	defer r.node.mu.RUnlock()
	return slices.ContainsFunc(r.node.roster.Members(), func(now sdk.Member) bool {
		return now.ID == m.ID && now.Addr == m.Addr && now.Observer
	})
}
