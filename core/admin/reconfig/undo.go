package reconfig

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/base/poll"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/sdk"
)

// undoAttempts limits how often the removal of an added member is tried while other servers change the members.
const undoAttempts = 5

// undo removes the members that the change has added, even if the client has gone, which ends ctx.
//
// An invited member is the exception. The client may repeat its request at another server, which finds the member in the
// list and answers without changing the list. A late removal would take back what that server has acknowledged.
func (c *change) undo(ctx context.Context) error {
	for _, m := range c.added {
		within := ctx
		if !slices.Contains(c.plan.Invite, m.ID) {
			within = context.WithoutCancel(ctx)
		}
		if within.Err() != nil {
			continue
		}
		if err := c.undoAdd(within, m); err != nil {
			return err
		}
	}
	return nil
}

// undoAdd removes an added member. If another server has changed the list in between, undoAdd waits for the newer list. If
// the member has a vote or another address there, the other server has taken it over, and undoAdd leaves it alone.
func (c *change) undoAdd(ctx context.Context, m sdk.Member) (err error) {
	unchanged := func(now sdk.Member) bool { return now.ID == m.ID && now.Addr == m.Addr && now.Observer }
	for range undoAttempts {
		err = c.advance(c.Log.Remove(ctx, m.ID, c.basedOn))
		if !errors.Is(err, membership.ErrChanged) {
			return err
		}
		if c.awaitNewerList(ctx) && !slices.ContainsFunc(c.Store.Members(), unchanged) {
			return nil
		}
	}
	// %v and not %w: the client gets the code of the failure that caused the undo.
	return fmt.Errorf("member %s at %s may still be in the member list: check it with 'grove member list': %v", m.ID, m.Addr, err)
}

// awaitNewerList waits until this server has applied a newer member list, and bases the next step on it. It reports whether
// there was one in time.
func (c *change) awaitNewerList(ctx context.Context) bool {
	return poll.Until(ctx, c.Scale.Of(applyTimeout), func() bool {
		index := c.Log.Status().MembersIndex
		newer := index > c.basedOn
		c.basedOn = max(c.basedOn, index)
		return newer
	})
}
