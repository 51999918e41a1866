package soak

import (
	"slices"
	"time"
)

// linkFaults are the faults of the network between the nodes. Clients still reach every node.
var linkFaults = slices.Concat(
	atBoth(oneWay("no-send", func(_ route, sender, n int) bool { return sender == n })),
	atBoth(oneWay("no-receive", func(r route, sender, n int) bool { return sender != n && r.has(n) })),
	atBoth(oneWay("no-connect", func(r route, _, n int) bool { return r.opener == n })),
	atBoth(oneWay("no-accept", func(r route, _, n int) bool { return r.acceptor == n })),
	atBoth(fault{name: "wrong-address", do: (*cluster).misaddress, undo: (*cluster).heal, nodes: 2, relay: true, lasts: brief}),
	[]fault{{name: "wrong-address-split", at: atLeader, do: (*cluster).misaddressAndSplit, undo: (*cluster).heal,
		nodes: 5, relay: true, lasts: pastSessions}},
)

func (r route) has(node int) bool { return r.opener == node || r.acceptor == node }

// oneWay returns a fault in which the relay keeps back a part of the traffic of node n.
func oneWay(name string, holds func(r route, sender, n int) bool) fault {
	do := func(c *cluster, n *node) error {
		c.relay.set(linkRules{holds: func(r route, sender int) bool { return holds(r, sender, n.index) }})
		return nil
	}
	return fault{name: name, do: do, undo: (*cluster).heal, nodes: 2, relay: true, lasts: pastSessions}
}

// heal ends every fault of the relay.
func (c *cluster) heal(*node) error {
	c.relay.set(linkRules{})
	return nil
}

// isolate keeps back all traffic between a node and the others.
func (c *cluster) isolate(n *node) {
	c.relay.set(linkRules{holds: func(r route, _ int) bool { return r.has(n.index) }})
}

// misaddress makes the address of a node lead to another member.
func (c *cluster) misaddress(n *node) error {
	other := c.anyBut(n)
	c.relay.set(linkRules{leads: func(_, addressed int) int {
		if addressed == n.index {
			return other.index
		}
		return addressed
	}})
	return nil
}

// misaddressAndSplit leaves the leader with one member less than a majority, and the others with a majority. For the leader,
// the address of one of the others leads to a member on its own side. If it counts that member twice, both sides commit.
func (c *cluster) misaddressAndSplit(leader *node) error {
	count := len(c.nodes)
	withLeader := func(node int) bool { return (node-leader.index+count)%count < count/2 }
	twice, away := (leader.index+1)%count, (leader.index+count-1)%count
	rules := linkRules{leads: func(opener, addressed int) int {
		if opener == leader.index && addressed == away {
			return twice
		}
		return addressed
	}}
	c.relay.set(rules)
	time.Sleep(time.Second) // for the leader to connect again while it still has a majority
	rules.holds = func(r route, _ int) bool { return withLeader(r.opener) != withLeader(r.acceptor) }
	c.relay.set(rules)
	return nil
}
