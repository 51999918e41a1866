package subtree

import (
	"context"
	"errors"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// maxCycles limits the children that a plan creates and deletes to raise counters, where the cluster has no other way.
const maxCycles = 100_000

// cycleName is the name of that child. It exists only within a transaction.
const cycleName = ".grove-counter"

// planCounters returns the steps that raise the counters which the creates leave too low. For a cluster without
// sdk.OpRaiseSequence it adds them to cycled instead.
func (p *Plan) planCounters(pairs []*pair) (steps []Step) {
	low := slices.DeleteFunc(slices.Clone(pairs), func(n *pair) bool {
		has, wants := n.sequences()
		return has >= wants
	})
	budget := int64(maxCycles)
	for _, n := range low {
		has, wants := n.sequences()
		step := Step{Do: "counter", Path: n.path, node: n}
		switch {
		case p.cluster.kinds:
			n.needs |= sdk.PermCreate
			step.ops = []sdk.Op{{Kind: sdk.OpRaiseSequence, Path: n.path, Sequence: wants}}
			steps = append(steps, step)
		case wants-has > budget:
			p.leaveCounter(n, "only Grove can raise it so far")
		default:
			n.needs |= sdk.PermCreate | sdk.PermDelete
			child := sdk.JoinPath(n.path, cycleName)
			step.ops = []sdk.Op{
				{Kind: sdk.OpCreate, Path: child, ACL: sdk.OpenACL()}, {Kind: sdk.OpDelete, Path: child, Version: sdk.AnyVersion},
			}
			step.repeats, budget = wants-has, budget-(wants-has)
			p.cycled = append(p.cycled, step)
		}
	}
	return steps
}

// leaveCounter records that a counter stays too low. That is only a warning if the copy has not said what it should be.
func (p *Plan) leaveCounter(n *pair, why string) {
	has, wants := n.sequences()
	if n.guessesSequence() {
		p.warn("the counter of %s is %d, and the names of its children need %d if they are sequential: %s", n.path, has, wants, why)
	} else {
		p.leave("the counter of %s is %d and should be %d: %s", n.path, has, wants, why)
	}
}

// refusesCycle reports whether an error is a refusal of the child that raises a counter. The other steps continue then.
func refusesCycle(err error) bool {
	return errors.Is(err, sdk.CodeBadArguments) || errors.Is(err, sdk.CodeNoAuth) || errors.Is(err, sdk.CodeQuotaExceeded)
}

// cycle raises a counter by creating and deleting a child.
func (c *Cluster) cycle(ctx context.Context, step *Step) error {
	most := int64(max(batchBytes/step.weight(), 1))
	for left := step.repeats; left > 0; left -= most {
		if _, err := c.send(ctx, slices.Repeat(step.ops, int(min(left, most))), false); err != nil {
			return err
		}
	}
	return nil
}
