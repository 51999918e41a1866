package membership

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// Kubernetes tells all surplus pods at once to stop, in the same way as for a restart, and they may be the majority. So a
// pod that is told to stop first reads the number of replicas, and keeps running while the removals need its vote. The
// leader refuses each removal that would leave no working majority.

// scaleDownTimeout is how long a pod that is told to stop waits for the removals.
const scaleDownTimeout = 20 * time.Second

// scaler removes the members that a StatefulSet no longer has. Any goroutine may call it.
type scaler struct {
	*local
	ask *asker
}

// PrepareStop returns when this node can stop without taking the majority from a StatefulSet that shrinks, or has waited
// too long for that. It reports whether this node has left the cluster. Without Config.Pods it does nothing.
func (n *Node) PrepareStop(ctx context.Context) (left bool) {
	if n.Pods == nil {
		return false
	}
	n.pod.stopping.Store(true)
	return n.Port.RaftAllowed() && n.pod.scaler.awaitScaleDown(ctx)
}

func (s *scaler) awaitScaleDown(ctx context.Context) (left bool) {
	ctx, cancel := context.WithTimeout(ctx, scaleDownTimeout)
	defer cancel()
	members := s.members()
	wanted, err := s.readWanted(ctx)
	if err != nil { // one failure must not cost the majority
		sleep.For(ctx, time.Second)
		wanted, err = s.readWanted(ctx)
	}
	if err != nil {
		s.log.Warn("this node stops and stays a member, because it cannot tell a scale-down from a restart", "error", err)
		return false
	}
	for {
		if !slices.ContainsFunc(members, func(m cluster.Member) bool { return m.ID == s.Self.ID }) {
			members = append(members, s.Self) // its removal may not be committed
		}
		if left, err = s.removeSurplus(ctx, members, wanted.Replicas); left || err == nil {
			return left
		}
		if !sleep.For(ctx, joinPause) {
			s.log.Warn("this node stops before the scale-down is complete. If the other pods then have no leader, scale up again, wait "+
				"until all pods are ready, and repeat the scale-down", "error", err)
			return false
		}
		members = s.members()
		if now, err := s.readWanted(ctx); err == nil {
			wanted = now
		}
	}
}

// removeSurplus has the leader remove those of the members that so many replicas do not include. The leader itself comes
// last, so that there is only one election. left says that the removal of this node is committed.
func (s *scaler) removeSurplus(ctx context.Context, members []cluster.Member, replicas int) (left bool, err error) {
	_, leader := s.raft.LeaderWithID()
	var ids []string
	for _, m := range members {
		switch {
		case !s.Pods.IsSurplus(m.ID, replicas):
		case m.ID == string(leader):
			ids = append(ids, m.ID)
		default:
			ids = slices.Insert(ids, 0, m.ID)
		}
	}
	for _, id := range ids {
		_, refused := s.ask.findAndAskLeaderUntil(ctx, peer.Request{Kind: peer.RequestRemove, Member: cluster.Member{ID: id}})
		if refused != nil {
			err = fmt.Errorf("remove %s: %w", id, refused)
		}
		left = left || refused == nil && id == s.Self.ID
	}
	return left, err
}
