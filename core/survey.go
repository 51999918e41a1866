package core

import (
	"cmp"
	"context"
	"net"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
)

// surveyTime is how long a member may take to answer. Probes with a limit of one second wait for the answers.
const surveyTime = 400 * time.Millisecond

// MemberStates implements sdk.Host.
func (n *Node) MemberStates(ctx context.Context) []sdk.MemberState {
	if n.isRetired() {
		return nil // the successor would appear as a member that needs repair
	}
	answers := n.log.Survey(ctx, n.cfg.scale().Of(surveyTime))
	var known, waiting []sdk.Member
	n.store.View(func(s *fsm.State) { known, waiting = s.Roster.Members(), s.Roster.Invited() })
	leader := n.log.Status().Leader
	states := make([]sdk.MemberState, len(answers))
	for i, a := range answers {
		s := sdk.MemberState{LastIndex: a.LastIndex, Behind: a.Behind, Leads: a.ID == leader && a.Err == nil}
		if s.Leads {
			s.Behind = 0 // the leader sends entries to the followers before its own disk has them
		}
		s.Member = sdk.Member{ID: a.ID, Addr: a.Addr, Observer: a.Observer, Clients: a.Serves}
		if i := slices.IndexFunc(known, func(m sdk.Member) bool { return m.ID == a.ID && m.Clients != "" }); i >= 0 {
			s.Clients = known[i].Clients
		}
		s.Clients = addressForClients(s.Clients, s.Addr)
		s.Waits = slices.ContainsFunc(waiting, func(m sdk.Member) bool { return m.ID == a.ID })
		if a.Err != nil {
			s.Problem = a.Err.Error()
		}
		states[i] = s
	}
	slices.SortFunc(states, func(a, b sdk.MemberState) int { return cmp.Compare(a.ID, b.ID) })
	return states
}

// addressForClients replaces a host that means all interfaces, to which no client can connect, with the host of the peer
// address. A peer address on loopback would hide that other machines reach the member, so it replaces nothing.
func addressForClients(clients, peer string) string {
	host, port, err := net.SplitHostPort(clients)
	if err != nil || host != "" && !net.ParseIP(host).IsUnspecified() {
		return clients
	}
	host, _, _ = net.SplitHostPort(peer)
	if ip := net.ParseIP(host); host == "" || host == "localhost" || ip.IsLoopback() || ip.IsUnspecified() {
		return clients
	}
	return net.JoinHostPort(host, port)
}
