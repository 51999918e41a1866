package membership

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// nearMargin is how much later than the fastest voter another voter may answer, and still count as equally near.
const nearMargin = 5 * time.Millisecond

// Successors lists the voters to which this node can hand the leadership: they answer within that time, and apply entries.
// Those that have nearly all of the log come first. Among them, near voters come before distant voters, and equally
// near voters follow this node in the order of the member list.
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
	last := a.raft.LastIndex() // the log grows between the answers of a near and a distant voter
	a.askStates(ctx, within, voters, func(i int) (cluster.Member, bool) { return voters[i].Member, true })
	// A member without any entry takes no part yet.
	voters = slices.DeleteFunc(voters, func(s State) bool { return s.Err != nil || s.LastIndex == 0 })
	near := within
	for _, s := range voters {
		near = min(near, s.took+nearMargin)
	}
	slices.SortStableFunc(voters, func(x, y State) int { return cmp.Compare(max(x.took, near), max(y.took, near)) })
	var behind []cluster.Member
	for _, s := range voters {
		if s.LastIndex+nearlyAll < last {
			behind = append(behind, s.Member)
		} else {
			list = append(list, s.Member)
		}
	}
	return append(list, behind...)
}
