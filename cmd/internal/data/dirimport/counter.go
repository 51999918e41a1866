package dirimport

import (
	"context"
	"errors"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/batching"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
)

// maxCycles limits the children that a restore creates and deletes to raise counters, where the cluster has no other way.
const maxCycles = 100_000

// cycleName is the name of that child. It exists only within a transaction.
const cycleName = ".grove-counter"

// guessesSequence reports whether the names of the children decide on the counter of the node.
func (p *pair) guessesSequence() bool {
	return p.record.Sequence == subtree.SequenceUnknown || p.record.Above && !p.isNew()
}

// sequences returns the counter that the node has after its children are created, and the counter that it should have.
func (p *pair) sequences() (has, wants int64) {
	if p.record == nil || sdk.Below(p.path, sdk.GroveRoot) { // the server makes no sequential nodes there
		return 0, 0
	}
	has, wants = p.created, p.record.Sequence
	if p.guessesSequence() {
		wants = p.implied
	}
	switch {
	case p.do == replace:
		wants = max(wants, p.live.Sequence)
	case p.live != nil && p.live.Stat.EphemeralOwner != 0:
		return 0, 0
	case p.live != nil:
		has += p.live.Sequence
	}
	return has, wants
}

// planCounters returns the changes that raise the counters which the creates leave too low. For a cluster without
// sdk.OpRaiseSequence it adds them to the cycles of the plan instead.
func (im *Import) planCounters(plan *Plan, pairs []*pair) (changes []*Change) {
	budget := int64(maxCycles)
	for _, n := range pairs {
		switch has, wants := n.sequences(); {
		case has >= wants:
		case im.cluster.TellsKinds():
			n.needs |= sdk.PermCreate
			changes = append(changes, n.raiseCounter())
		case wants-has > budget:
			plan.leaveCounter(n, "only Grove can raise it so far")
		default:
			n.needs |= sdk.PermCreate | sdk.PermDelete
			child := sdk.JoinPath(n.path, cycleName)
			ops := []sdk.Op{{Kind: sdk.OpCreate, Path: child, ACL: sdk.OpenACL()}, {Kind: sdk.OpDelete, Path: child, Version: sdk.AnyVersion}}
			plan.cycles = append(plan.cycles, &Change{Do: counter, Path: n.path, node: n, fixed: ops})
			budget -= wants - has
		}
	}
	return changes
}

func (p *pair) raiseCounter() *Change {
	_, wants := p.sequences()
	return &Change{Do: counter, Path: p.path, node: p, fixed: []sdk.Op{{Kind: sdk.OpRaiseSequence, Path: p.path, Sequence: wants}}}
}

// leaveCounter records that a counter stays too low. That is only a warning if the record does not have the counter.
func (p *Plan) leaveCounter(n *pair, why string) {
	has, wants := n.sequences()
	if n.guessesSequence() {
		p.warn("the counter of %s is %d, and the names of its children need %d if they are sequential: %s", n.path, has, wants, why)
	} else {
		p.leave("the counter of %s is %d and should be %d: %s", n.path, has, wants, why)
	}
}

// cycleCounters raises counters by creating and deleting a child. It continues after a refusal, because the nodes are
// written by then. A dry run tries one cycle for each counter.
func (im *Import) cycleCounters(ctx context.Context, plan *Plan) error {
	for _, c := range plan.cycles {
		var err error
		switch {
		case im.DryRun && c.needsACLChange(plan):
			plan.Untried++
		case im.DryRun:
			try := func(t transaction) (*Change, error) { return im.send(ctx, t, true) }
			_, err = sendWithFallbacks(transaction{changes: c.withParents()}, nil, try)
		case !c.node.isMissing():
			err = im.cycle(ctx, c)
		}
		if errors.Is(err, sdk.CodeBadArguments) || errors.Is(err, sdk.CodeNoAuth) || errors.Is(err, sdk.CodeQuotaExceeded) {
			plan.leaveCounter(c.node, err.Error())
		} else if errors.Is(err, batching.ErrTooLarge) && im.DryRun {
			plan.Untried++
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (im *Import) cycle(ctx context.Context, c *Change) error {
	has, wants := c.node.sequences()
	most := int64(max(batching.Bytes/2/sizeOf(c.fixed), 1))
	for left := wants - has; left > 0; left -= most {
		if _, err := im.send(ctx, transaction{changes: slices.Repeat([]*Change{c}, int(min(left, most)))}, false); err != nil {
			c.applied = false
			return err
		}
	}
	return nil
}

// withParents returns the creates that a change needs, and then the change.
func (c *Change) withParents() (chain []*Change) {
	for ; c != nil; c = c.parent {
		chain = append(chain, c)
	}
	slices.Reverse(chain)
	return chain
}

// skipRefusedNumbers makes up for refused creates, so that a parent does not give out the number of a restored child again.
func (im *Import) skipRefusedNumbers(ctx context.Context, plan *Plan) {
	raised := make(map[*pair]bool)
	for _, c := range im.refused {
		parent := c.node.parent
		if c.Do != create || parent == nil || raised[parent] || parent.isMissing() {
			continue
		}
		raised[parent] = true
		if _, wants := parent.sequences(); wants > 0 {
			if _, err := im.send(ctx, transaction{changes: []*Change{parent.raiseCounter()}}, false); err != nil {
				plan.warn("the counter of %s may be below %d: %v", parent.path, wants, err)
			}
		}
	}
}

func (p *pair) isMissing() bool { return p.do == create && p.written == notApplied }
