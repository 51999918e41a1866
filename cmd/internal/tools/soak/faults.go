package soak

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// fault is something that is done to a node, and undone.
type fault struct {
	name  string
	do    func(c *cluster, n *node) error
	undo  func(c *cluster, n *node) error
	at    target
	lasts durations // zero: up to half of Config.Every

	disruption disruption // of the crowd

	// The needs of the fault.
	nodes                  int
	strace, relay, members bool
	ownRelease             bool // the node must run this release
	whole, notWhole        bool // Config.Whole
}

func needsStrace(f fault) bool  { return f.strace }
func needsRelay(f fault) bool   { return f.relay }
func needsMembers(f fault) bool { return f.members }

// restart starts a node again, and with the other release if there are two.
func restart(c *cluster, n *node) error {
	n.Program = c.other(n)
	return c.start(n)
}

func (c *cluster) suspend(n *node) error { return n.Pause() }
func (c *cluster) resume(n *node) error  { return n.Resume() }

// faults are those that need nothing of the system.
var faults = []fault{
	{name: "kill -9", do: func(_ *cluster, n *node) error { return n.crash() }, undo: restart, disruption: mayDisconnectOwn},
	{name: "stop", do: func(_ *cluster, n *node) error { return n.Stop() }, undo: restart, disruption: mayDisconnectOwn},
	{name: "pause", do: (*cluster).suspend, undo: (*cluster).resume},
}

// natsFaults are those of a cluster with NATS. The server starts the process again.
var natsFaults = []fault{
	{name: "kill -9 of NATS", do: func(_ *cluster, n *node) error { return n.KillFrontends() }, undo: nothing, disruption: mayDisconnectNone},
}

// partings are those that need a network namespace for each node.
var partings = []fault{
	{name: "separate from all", do: func(c *cluster, n *node) error { return c.separate(n, c.others(n)) },
		undo: func(c *cluster, n *node) error { return c.reunite(n, c.others(n)) }},
	{name: "separate from one", do: func(c *cluster, n *node) error { return c.separate(n, []int{c.next(n)}) },
		undo: func(c *cluster, n *node) error { return c.reunite(n, []int{c.next(n)}) }},
}

// separate cuts the network between a node and others, also the way through the relay if there is one.
func (c *cluster) separate(n *node, others []int) (err error) {
	for _, other := range others {
		err = errors.Join(err, c.Separate(n.Index, other))
	}
	if c.Relay != nil {
		c.Relay.Set(linkRules{Holds: func(r route, _ int) bool { return r.Has(n.Index) && slices.ContainsFunc(others, r.Has) }})
	}
	return err
}

// reunite undoes separate.
func (c *cluster) reunite(n *node, others []int) (err error) {
	for _, other := range others {
		err = errors.Join(err, c.Reunite(n.Index, other))
	}
	if c.Relay != nil {
		c.Relay.Set(linkRules{})
	}
	return err
}

// others returns the indexes of all nodes but one.
func (c *cluster) others(n *node) (indexes []int) {
	for _, other := range c.nodes {
		if other != n {
			indexes = append(indexes, other.Index)
		}
	}
	return indexes
}

func (c *cluster) next(n *node) int { return (n.Index + 1) % len(c.nodes) }

// anyBut returns a random node of the others.
func (c *cluster) anyBut(n *node) *node {
	others := c.others(n)
	return c.nodes[others[c.random.IntN(len(others))]]
}

// kinds returns the faults of this run.
func (c *cluster) kinds() []fault {
	kinds := faults
	if len(c.cfg.asked) > 0 {
		kinds = c.cfg.asked
	}
	if c.cfg.NATS && (c.cfg.Load || c.cfg.Crowd > 0) && len(c.cfg.asked) > 0 { // without restores, no loss is excused
		kinds = slices.Concat(kinds, natsFaults)
	} else if c.cfg.NATS {
		possible := slices.DeleteFunc(slices.Clone(restores), func(f fault) bool { return f.nodes > c.cfg.Nodes })
		kinds = slices.Concat(kinds, natsFaults, possible)
		if c.mounted != nil {
			kinds = append(kinds, fullDisk)
		}
	}
	if c.cfg.Part {
		kinds = slices.Concat(kinds, partings)
	}
	return kinds
}

// torment makes one fault after the other until the schedule or ctx ends, and leaves the cluster whole. It counts the
// faults that had an effect.
func (t *trial) torment(ctx context.Context, until time.Time) error {
	plan := &schedule{kinds: t.kinds(), asked: t.cfg.asked, until: until, random: t.order, tried: make(map[string]int), made: t.faults}
	if len(plan.asked) == 0 { // the end of the time cuts the last fault short
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, until)
		defer cancel()
	}
	for sleep.For(ctx, t.cfg.Every/2) {
		kind, more := plan.next(time.Now())
		failed := func() bool { return t.whole != nil && t.whole.report.Failed() }
		if more && !failed() && t.whole != nil && kind.lasts.most >= streamPatience {
			if err := t.awaitReplicas(ctx); err != nil {
				return fmt.Errorf("before %s: %w", kind.label(), err)
			}
		}
		if !more || failed() || ctx.Err() != nil {
			break
		}
		n, lasts := t.aim(kind)
		fmt.Fprintf(t.cfg.Out, "%s  %s: %s for %v\n", time.Now().Format("15:04:05"), n.ID, kind.label(), lasts.Round(time.Millisecond))
		if err := t.suffer(ctx, kind, n, lasts); err != nil {
			return fmt.Errorf("%s: %s: %w", n.ID, kind.label(), err)
		}
	}
	return nil
}

// aim chooses the node and the duration of a fault.
func (t *trial) aim(kind fault) (n *node, lasts time.Duration) {
	n = t.nodes[t.order.IntN(len(t.nodes))]
	leads := t.order.IntN(2) == 0
	if kind.at != atAny {
		eventually(patience, func() bool { return t.leader().Status().Leads() })
	}
	if kind.lasts == pastSessions { // the fault should meet the holders of locks
		eventually(2*sessionTime, func() bool {
			return !slices.ContainsFunc(t.nodes, func(n *node) bool { return n.holders.Load() < 2 })
		})
	}
	switch {
	case kind.at == atFollower:
		n = t.anyBut(t.leader())
	case kind.at == atLeader, leads:
		n = t.leader()
	}
	if own := slices.IndexFunc(t.nodes, func(n *node) bool { return !n.previous.Load() }); kind.ownRelease && n.previous.Load() && own >= 0 {
		n = t.nodes[own]
	}
	if kind.lasts == (durations{}) {
		return n, time.Duration(t.order.Int64N(int64(t.cfg.Every) / 2))
	}
	return n, kind.lasts.pick(t.order)
}

// suffer does one fault, undoes it, and waits until all is well again.
func (t *trial) suffer(ctx context.Context, kind fault, n *node, lasts time.Duration) error {
	atPrevious, previousLeads := n.previous.Load(), t.cfg.PreviousNodes > 0 && t.leader().previous.Load()
	t.missed = false
	t.gap.next()
	if t.crowd != nil {
		t.crowd.expect(kind, n)
	}
	if err := kind.do(t.cluster, n); err != nil {
		return err
	}
	sleep.For(ctx, lasts)
	err := kind.undo(t.cluster, n)
	if t.missed {
		fmt.Fprintf(t.cfg.Out, "%s  %s: %s had no effect, and does not count\n", time.Now().Format("15:04:05"), n.ID, kind.label())
	} else {
		t.faults[kind.label()]++
		t.previous.count(atPrevious, previousLeads)
	}
	if err == nil {
		err = t.awaitClients(ctx)
	}
	t.waits[kind.label()] = max(t.waits[kind.label()], t.gap.next())
	return err
}
