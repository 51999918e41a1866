package reconfig

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/base/poll"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/sdk"
)

// A server that gets no new leader ends all connections. So a client that removes the leader, or its own server, may get no
// reply. The server therefore keeps this one session until it has answered. That is safe, because the session waits for the
// reply, and reads and writes nothing before it.
//
// If the server remains a member, it releases the session before the session proposes its write. From then on the session
// ends with the leader, like any other.
//
// A removed follower opens no more sessions. It serves those that it has while the leader that removed it still sends it the
// log. A leader that removes itself therefore hands over first.

// nextLeaderTimeout limits how long a server keeps a session without a leader. There may never be another one.
const nextLeaderTimeout = 5 * time.Second

// Keeps reports whether a session must stay connected although the server has lost its leader.
func (s *Service) Keeps(session int64) bool { return s.kept.Load() == session }

// LeaderElected tells the service that the server has a leader again, so that it need not keep a session.
func (s *Service) LeaderElected() { s.kept.Store(0) }

// removesLeaderOrSelf reports whether the plan removes the leader or this server.
func (c *change) removesLeaderOrSelf() bool {
	return slices.ContainsFunc(c.plan.Remove, func(id string) bool { return id == c.leader || id == c.ID })
}

// removalOrder returns the members to remove: first the others, then the leader, which carries out the removals, and then
// this server.
func (c *change) removalOrder() []string {
	rank := map[string]int{c.leader: 1}
	rank[c.ID] = 2
	ids := slices.Clone(c.plan.Remove)
	slices.SortStableFunc(ids, func(a, b string) int { return rank[a] - rank[b] })
	return ids
}

// removeMembers removes the members that leave. After it has removed the leader, it waits for the next one.
func (c *change) removeMembers(ctx context.Context) error {
	status := c.Log.Status() // the leader may have changed while new members copied the log
	c.leader, c.term = status.Leader, status.Term
	ids := c.removalOrder()
	for i, id := range ids {
		if i > 0 && ids[i-1] == c.leader {
			c.awaitNextLeader(ctx)
		}
		if id == c.leader || id == c.ID {
			c.kept.Store(c.session)
		}
		if id == c.leader && id == c.ID {
			c.handOver(ctx)
		}
		if err := c.advance(c.Log.Remove(ctx, id, c.basedOn)); err != nil {
			c.releaseSession()
			return err
		}
	}
	return nil
}

// handOver lets another voter lead, unless the log will refuse the removal anyway. If that fails, this server removes itself
// as the leader.
func (c *change) handOver(ctx context.Context) {
	if c.HandOver && c.haveMajority(ctx) && c.Log.HandOver(ctx) == nil {
		c.awaitNextLeader(ctx)
		c.kept.Store(c.session) // LeaderElected has released it
	}
}

// awaitNextLeader waits for a leader of a later term than the removed one had.
func (c *change) awaitNextLeader(ctx context.Context) {
	poll.Until(ctx, c.Scale.Of(nextLeaderTimeout), func() bool { return c.Leadership.LeaderTerm() > c.term })
}

// finishRemoval completes a change that has removed the leader or this server. A server that remains a member waits for the
// next leader, which commits the client's write as usual. A removed server may have no leader, so it makes the reply itself.
func (c *change) finishRemoval(ctx context.Context) session.Verdict {
	if !slices.Contains(c.plan.Remove, c.ID) {
		c.awaitNextLeader(ctx)
	} else if c.awaitOwnSteps(ctx) {
		reply := store.Get(c.Store, func(s *fsm.State) sdk.Message { return sdk.Message{Zxid: s.Zxid, Result: s.MemberList()} })
		return session.Verdict{Last: &reply, Stays: func() bool {
			c.kept.Store(0)
			return c.Leadership.NotServing() == nil
		}}
	}
	c.releaseSession()
	return session.Verdict{}
}

// releaseSession stops keeping the session, and disconnects it if the server does not serve.
func (c *change) releaseSession() {
	c.kept.Store(0)
	if err := c.Leadership.NotServing(); err != nil {
		c.Disconnect(c.session, fmt.Errorf("%w: %w", sdk.ErrSessionClosed, err))
	}
}
