package membership

import (
	"context"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// Successors lists the voters to which this node can hand the leadership: they answer within that time, and apply entries.
// Those that have nearly all of the log come first, the next one in the member list before the others.
func (n *Node) Successors(ctx context.Context, within time.Duration) (list []cluster.Member) {
	return n.ask.successors(ctx, within)
}

func (a *asker) successors(ctx context.Context, within time.Duration) (list []cluster.Member) {
	members := a.members()
	self := slices.IndexFunc(members, func(m cluster.Member) bool { return m.ID == a.Self.ID })
	var voters []State
	for i := range members {
		if m := members[(self+1+i)%len(members)]; !m.Observer && m.ID != a.Self.ID {
			voters = append(voters, State{Member: m})
		}
	}
	a.askStates(ctx, within, voters, func(i int) (cluster.Member, bool) { return voters[i].Member, true })
	var behind []cluster.Member
	for _, s := range voters {
		switch {
		case s.Err != nil || s.LastIndex == 0: // a member without any entry takes no part yet
		case s.LastIndex+nearlyAll < a.raft.LastIndex():
			behind = append(behind, s.Member)
		default:
			list = append(list, s.Member)
		}
	}
	return append(list, behind...)
}
