package soak

import (
	"slices"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
)

// linkFaults are the faults of the network between the nodes. Clients still reach every node.
var linkFaults = slices.Concat(
	atBoth(oneWay("no-send", func(_ route, sender, n int) bool { return sender == n })),
	atBoth(oneWay("no-receive", func(r route, sender, n int) bool { return sender != n && r.Has(n) })),
	atBoth(oneWay("no-connect", func(r route, _, n int) bool { return r.Opener == n })),
	atBoth(oneWay("no-accept", func(r route, _, n int) bool { return r.Acceptor == n })),
	atBoth(fault{name: "wrong-address", do: (*cluster).misaddress, undo: (*cluster).heal, nodes: 2, relay: true, lasts: brief}),
	[]fault{{name: "wrong-address-split", at: atLeader, do: (*cluster).misaddressAndSplit, undo: (*cluster).heal,
		nodes: 5, relay: true, lasts: pastSessions}},
)

// The relay's types have short names here.
type (
	route     = testcluster.Route
	linkRules = testcluster.LinkRules
)

// oneWay returns a fault in which the relay keeps back a part of the traffic of node n.
func oneWay(name string, holds func(r route, sender, n int) bool) fault {
	do := func(c *cluster, n *node) error {
		c.Relay.Set(linkRules{Holds: func(r route, sender int) bool { return holds(r, sender, n.Index) }})
		return nil
	}
	return fault{name: name, do: do, undo: (*cluster).heal, nodes: 2, relay: true, lasts: pastSessions}
}

// heal ends every fault of the relay.
func (c *cluster) heal(*node) error {
	c.Relay.Set(linkRules{})
	return nil
}

// isolate keeps back all traffic between a node and the others.
func (c *cluster) isolate(n *node) {
	c.Relay.Set(linkRules{Holds: func(r route, _ int) bool { return r.Has(n.Index) }})
}

// misaddress makes the address of a node lead to another member.
func (c *cluster) misaddress(n *node) error {
	other := c.anyBut(n)
	c.Relay.Set(linkRules{Leads: func(_, addressed int) int {
		if addressed == n.Index {
			return other.Index
		}
		return addressed
	}})
	return nil
}

// misaddressAndSplit leaves the leader with one member less than a majority, and the others with a majority. For the leader,
// the address of one of the others leads to a member on its own side. If it counts that member twice, both sides commit.
func (c *cluster) misaddressAndSplit(leader *node) error {
	count := len(c.nodes)
	withLeader := func(node int) bool { return (node-leader.Index+count)%count < count/2 }
	twice, away := (leader.Index+1)%count, (leader.Index+count-1)%count
	rules := linkRules{Leads: func(opener, addressed int) int {
		if opener == leader.Index && addressed == away {
			return twice
		}
		return addressed
	}}
	c.Relay.Set(rules)
	time.Sleep(time.Second) // for the leader to connect again while it still has a majority
	rules.Holds = func(r route, _ int) bool { return withLeader(r.Opener) != withLeader(r.Acceptor) }
	c.Relay.Set(rules)
	return nil
}
