package subtree

import (
	"context"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// Step is one change of the cluster.
type Step struct {
	Do   string `json:"do"` // acl, create, set, replace, counter or delete
	Path string `json:"path"`

	ops     []sdk.Op // they belong into one transaction
	node    *pair
	repeats int64 // of a counter that is raised with creates and deletes: how often the ops are sent
}

// Plan lists the writes that make a subtree of the cluster equal to a copy.
type Plan struct {
	Steps      []Step   `json:"steps"`
	Ephemerals []string `json:"ephemerals,omitempty"` // nodes of the copy that are left out, because they belong to sessions
	Newer      []string `json:"newer,omitempty"`      // nodes that the copy lacks, and that stay
	Unfinished []string `json:"unfinished,omitempty"` // sentences about what the steps cannot make equal
	Untried    int      `json:"untried,omitempty"`    // steps that Try could not put to the server

	cluster *Cluster
	access  access
	// The parts of Steps, in their order. ACLs come first, so that restored data is never more public than in the copy. A
	// node whose ACL forbids a step gets a wider one, and closing takes that back.
	opening, batched, cycled, closing []Step
}

func (p *Plan) leave(format string, args ...any) {
	p.Unfinished = append(p.Unfinished, fmt.Sprintf(format, args...))
}

// Incomplete returns an error if the cluster differs from the copy even after all steps.
func (p *Plan) Incomplete() error {
	switch len(p.Unfinished) {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("incomplete: %s", p.Unfinished[0])
	}
	return fmt.Errorf("incomplete at %d nodes, which --json lists: %s", len(p.Unfinished), p.Unfinished[0])
}

// Plan compares a copy with the cluster. The nodes include all parents up to the root, and each comes after its parent.
func (c *Cluster) Plan(ctx context.Context, nodes []Node, options Options) (*Plan, error) {
	all := comparison{Options: options, byPath: make(map[string]*pair, len(nodes))}
	for i := range nodes {
		all.add(&pair{path: nodes[i].Path, copied: &nodes[i]})
	}
	if err := all.read(ctx, c); err != nil {
		return nil, err
	}
	plan := &Plan{cluster: c}
	for _, p := range all.pairs {
		if err := all.decide(p, c.kinds, plan); err != nil {
			return nil, err
		}
	}
	if err := all.readOthers(ctx, c); err != nil {
		return nil, err
	}
	all.decideOthers(plan)
	slices.Reverse(plan.Newer)
	counters, err := plan.planCounters(ctx, all.pairs)
	if err != nil {
		return nil, err
	}
	if plan.access, err = c.access(ctx); err != nil {
		return nil, err
	}
	var deletes []Step
	for _, p := range all.pairs {
		deletes = append(deletes, plan.planNode(p, options.Exact)...)
	}
	slices.Reverse(deletes)
	plan.batched = slices.Concat(plan.batched, counters, deletes)
	plan.Steps = slices.Concat(plan.opening, plan.batched, plan.cycled, plan.closing)
	return plan, nil
}

// planNode adds the steps for the data and the ACL of a node. It returns the delete, because that belongs after all creates.
func (p *Plan) planNode(n *pair, exact bool) (deletes []Step) {
	version := sdk.AnyVersion
	if exact && n.live != nil {
		version = n.live.Stat.Version
	}
	step := func(do string, ops ...sdk.Op) Step { return Step{Do: do, Path: n.path, ops: ops, node: n} }
	deleteOp := sdk.Op{Kind: sdk.OpDelete, Path: n.path, Version: version}
	fillsLater := n.isNew() && tooLongToCreate(n.copied)
	if fillsLater {
		n.needs |= sdk.PermWrite
	}
	acl := p.planACL(n)
	switch n.change {
	case set:
		p.batched = append(p.batched, step("set", sdk.Op{Kind: sdk.OpSetData, Path: n.path, Data: n.copied.Data, Version: version}))
	case remove:
		return []Step{step("delete", deleteOp)}
	case create, replace:
		createOp := n.copied.createOp(acl)
		if fillsLater {
			createOp.Data = nil
		}
		if n.change == create {
			p.batched = append(p.batched, step("create", createOp))
		} else {
			p.batched = append(p.batched, step("replace", deleteOp, createOp))
		}
		if fillsLater {
			p.batched = append(p.batched, step("set", sdk.Op{Kind: sdk.OpSetData, Path: n.path, Data: n.copied.Data}))
		}
	}
	return nil
}

// planACL adds the steps that change the ACL of a node, and returns the ACL that it has while the other steps are made.
func (p *Plan) planACL(n *pair) []sdk.ACL {
	var final []sdk.ACL
	switch {
	case n.change == remove:
		final = n.live.ACL
	case n.copied == nil, !n.isNew() && (n.copied.Above || n.copied.ACL == nil):
		return nil
	case n.copied.ACL != nil:
		final = n.copied.ACL
	case n.live != nil:
		final = n.live.ACL
	default:
		final = sdk.OpenACL()
	}
	same := !n.isNew() && sameACL(n.live.ACL, final)
	if p.access.permits(final, n.needs) || same && !p.access.permits(final, sdk.PermAdmin) { // then the server decides
		if !same && !n.isNew() {
			p.opening = append(p.opening, aclStep(n, final))
		}
		return final
	}
	working := p.access.widened(final, n.needs)
	if !n.isNew() {
		p.opening = append(p.opening, aclStep(n, working))
	}
	p.closing = append(p.closing, aclStep(n, final))
	return working
}

func aclStep(n *pair, acl []sdk.ACL) Step {
	return Step{Do: "acl", Path: n.path, node: n, ops: []sdk.Op{{Kind: sdk.OpSetACL, Path: n.path, ACL: acl, Version: sdk.AnyVersion}}}
}
