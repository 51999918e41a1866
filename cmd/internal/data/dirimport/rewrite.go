package dirimport

import (
	"context"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
)

// Target says what [Import.Rewrite] makes of one node.
type Target struct {
	Path string
	Live *subtree.Live // nil: create the node

	Delete bool
	Data   []byte
	ACL    []sdk.ACL // of a new node; nil for that of its parent

	sdk.Attributes // of a new node, which gets no lease. A container or a node with a time to live needs an ACL
}

// Rewrite writes nodes as an import would, but takes no directory, and does not start again after a conflict. Parents come
// first in targets. It returns the plan even with an error.
func (im *Import) Rewrite(ctx context.Context, cluster *subtree.Cluster, guards []sdk.Op, targets []Target) (*Plan, error) {
	im.cluster = cluster
	plan := planRewrite(targets)
	if err := im.review(ctx, plan, nil); err != nil || len(plan.Changes) == 0 {
		return plan, err
	}
	return plan, im.apply(ctx, plan, transaction{guards: slices.Concat(guards, plan.aclChecks), changes: plan.Changes})
}

// IsSmall reports whether a rewrite is far below the size that a server accepts in one transaction.
func IsSmall(targets []Target) bool {
	return transaction{changes: planRewrite(targets).Changes}.size() <= smallBytes
}

// planRewrite puts the deletes first, so that a quota has room for the other changes.
func planRewrite(targets []Target) *Plan {
	newChildren := make(map[string]int64)
	for _, t := range targets {
		if parent, _ := sdk.SplitPath(t.Path); t.Live == nil {
			newChildren[parent]++
		}
	}
	var deletes, writes []*Change
	for _, t := range targets {
		if c := t.change(newChildren[t.Path]); t.Delete {
			deletes = append(deletes, c)
		} else {
			writes = append(writes, c)
		}
	}
	slices.Reverse(deletes)
	return &Plan{Changes: append(append([]*Change{}, deletes...), writes...)}
}

func (t Target) change(newChildren int64) *Change {
	getsChildren := newChildren > 0
	c := &Change{Do: set, Path: t.Path, data: t.Data, node: &pair{path: t.Path, source: &entry{}, live: t.Live}}
	switch live := t.Live; {
	case t.Delete:
		c.Do = remove
	case live == nil:
		c.Do = create
	case getsChildren && t.Data == nil && live.Stat.NumChildren == 0 && live.TTL == 0 && !live.Container && !subtree.HidesHashes(live.ACL):
		c.Do = replace
	}
	ops := c.ops()
	if getsChildren { // rules take an empty parent for no value
		ops = slices.DeleteFunc(ops, func(op sdk.Op) bool { return op.Kind == sdk.OpCheckBelow })
	}
	if c.Do != create { // a version repeats after a delete and a create
		c.fixed = slices.Insert(ops, 0, sdk.Op{Kind: sdk.OpCheckZxid, Path: t.Path, Zxid: t.Live.Stat.Mzxid})
		return c
	}
	put := &ops[slices.IndexFunc(ops, func(op sdk.Op) bool { return op.Kind == sdk.OpPut })]
	put.ACL = t.ACL
	if t.TTL > 0 || t.Container {
		*put = (&subtree.Node{Path: t.Path, Data: t.Data, Attributes: t.Attributes}).CreateOp(t.ACL)
	}
	if lacks := min(t.Sequence, sdk.MaxSequence) - newChildren; lacks > 0 { // each new child counts too
		ops = append(ops, sdk.Op{Kind: sdk.OpRaiseSequence, Path: t.Path, Sequence: lacks})
	}
	if next := subtree.SequenceAfter(t.Path); next > 0 { // a new parent counts from 0
		parent, _ := sdk.SplitPath(t.Path)
		ops = append(ops, sdk.Op{Kind: sdk.OpRaiseSequence, Path: parent, Sequence: next})
	}
	c.fixed = ops
	return c
}
