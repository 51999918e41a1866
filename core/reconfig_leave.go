package core

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/sdk"
)

// This file removes members. When a client has the leader removed, or the node that serves the client, that node loses its
// leader, and a node without a leader ends all sessions. The client would get no answer. So the node keeps this one session
// until the reconfiguration is answered (Node.keptSession). That is safe: the session waits for this answer, and reads and
// writes nothing before it.
//
// If the node remains a member, it releases the session before it proposes the record of the reconfiguration. From then on
// the session ends with the leader, like any other.
//
// A removed follower opens no more sessions, and serves those that it has for Config.LeaveTime: the leader that has removed
// it sends it the log for so long. A leader that removes itself for its own client therefore hands over first.

// Limits of the time for which a node keeps such a session. The events for which it waits may never happen.
const (
	nextLeaderTime = 5 * time.Second
	removalTime    = time.Second
)

// removesLeaderOrSelf reports whether the plan removes the leader or this node.
func (r *reconfiguration) removesLeaderOrSelf() bool {
	return slices.ContainsFunc(r.plan.Remove, func(id string) bool { return id == r.leader || id == r.node.cfg.ID })
}

// removalOrder lists the members to remove: the others first, then the leader, because it carries out the removals, then
// this node.
func (r *reconfiguration) removalOrder() []string {
	rank := map[string]int{r.leader: 1}
	rank[r.node.cfg.ID] = 2
	ids := slices.Clone(r.plan.Remove)
	slices.SortStableFunc(ids, func(a, b string) int { return rank[a] - rank[b] })
	return ids
}

// removeMembers removes the members that leave. After it has removed the leader, it waits for the next one. It asks again
// which node leads, because that may have changed while added members copied the log.
func (r *reconfiguration) removeMembers(ctx context.Context) error {
	now := r.node.log.Status()
	r.leader, r.term = now.Leader, now.Term
	ids := r.removalOrder()
	for i, id := range ids {
		if i > 0 && ids[i-1] == r.leader {
			r.awaitNextLeader(ctx)
		}
		if id == r.leader || id == r.node.cfg.ID {
			r.node.keptSession.Store(r.session)
		}
		if id == r.leader && id == r.node.cfg.ID {
			r.handOver(ctx)
		}
		if err := r.step(r.node.log.Remove(ctx, id, r.after)); err != nil {
			r.node.releaseSession(r.session)
			return err
		}
	}
	return nil
}

// handOver lets another voter lead, unless the removal of this node will be refused. If that fails, this node removes itself
// as the leader.
func (r *reconfiguration) handOver(ctx context.Context) {
	if n := r.node; n.cfg.LeaveTime > 0 && r.haveMajority(ctx) && n.log.HandOver(ctx) == nil {
		r.awaitNextLeader(ctx)
		n.keptSession.Store(r.session) // noteLeader has released it
	}
}

// isRemoved reports whether this node was a member, and is none now.
func (n *Node) isRemoved() bool {
	if !n.wasRemoved.Load() {
		return false
	}
	n.mu.RLock()
	defer n.mu.RUnlock()
	return !n.isMember()
}

// awaitNextLeader waits until a later leader than the removed one leads. It may lead already.
func (r *reconfiguration) awaitNextLeader(ctx context.Context) {
	until(ctx, nextLeaderTime, func() bool { return r.node.leaderTerm.Load() > r.term })
}

// finishRemoval ends a reconfiguration that has removed the leader or this node. If this node remains a member, it waits for
// the next leader, and the log carries the record of the reconfiguration like any other. A removed node may have no log that
// commits the record, so it answers the client itself.
func (r *reconfiguration) finishRemoval(ctx context.Context) session.Verdict {
	n := r.node
	if !slices.Contains(r.plan.Remove, n.cfg.ID) {
		r.awaitNextLeader(ctx)
		n.releaseSession(r.session)
		return session.Verdict{}
	}
	if !until(ctx, removalTime, func() bool { return n.log.Status().MembersIndex >= r.after }) {
		n.releaseSession(r.session)
		return session.Verdict{}
	}
	n.mu.RLock()
	defer n.mu.RUnlock()
	return session.Verdict{Last: &sdk.Message{Zxid: n.zxid, Result: n.membersNow()}, Stays: func() bool {
		n.keptSession.Store(0) // from now on the session ends with the leader
		return n.notServing() == nil
	}}
}

// releaseSession stops keeping a session, and ends it if this node does not serve.
func (n *Node) releaseSession(id int64) {
	n.keptSession.Store(0)
	n.mu.RLock()
	defer n.mu.RUnlock()
	n.watchMu.Lock()
	s := n.served[id]
	n.watchMu.Unlock()
	if err := n.notServing(); err != nil && s != nil {
		s.End(fmt.Errorf("%w: %w", sdk.ErrSessionClosed, err))
	}
}

// until polls ok until it holds; false when it does not hold within a time, or ctx ends.
func until(ctx context.Context, within time.Duration, ok func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for !ok() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return false
		}
	}
	return true
}
