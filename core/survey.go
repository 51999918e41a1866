package core

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/sdk"
)

var _ sdk.Surveyor = (*Node)(nil)

// surveyTime is how long a member may take to answer. Probes with a limit of one second wait for the answers.
const surveyTime = 400 * time.Millisecond

// PrepareStop returns when the node can close without taking the majority from a StatefulSet that shrinks, or has waited too
// long for that. It reports whether the node has left the cluster. Without Config.Pods it does nothing.
func (n *Node) PrepareStop(ctx context.Context) (left bool) { return n.log.PrepareStop(ctx) }

// MemberStates implements sdk.Surveyor.
func (n *Node) MemberStates(ctx context.Context) []sdk.MemberState {
	answers := n.log.Survey(ctx, surveyTime)
	var known, waiting []sdk.Member
	n.store.View(func(s *fsm.State) { known, waiting = s.Roster.Members(), s.Roster.Invited() })
	leader := n.log.Status().Leader
	states := make([]sdk.MemberState, len(answers))
	for i, a := range answers {
		s := sdk.MemberState{LastIndex: a.LastIndex, Behind: a.Behind, Leads: a.ID == leader && a.Err == nil}
		s.Member = sdk.Member{ID: a.ID, Addr: a.Addr, Observer: a.Observer, Clients: a.Serves}
		if i := slices.IndexFunc(known, func(m sdk.Member) bool { return m.ID == a.ID && m.Clients != "" }); i >= 0 {
			s.Clients = known[i].Clients
		}
		s.Waits = slices.ContainsFunc(waiting, func(m sdk.Member) bool { return m.ID == a.ID })
		if a.Err != nil {
			s.Problem = a.Err.Error()
		}
		states[i] = s
	}
	slices.SortFunc(states, func(a, b sdk.MemberState) int { return cmp.Compare(a.ID, b.ID) })
	return states
}
