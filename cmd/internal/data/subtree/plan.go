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
	ID         string   `json:"plan,omitempty"` // of a dry run, which the caller takes from Review
	Steps      []Step   `json:"steps"`
	Ephemerals []string `json:"ephemerals,omitempty"` // nodes of the copy that are left out, because they belong to sessions
	Newer      []string `json:"newer,omitempty"`      // nodes that the copy lacks, and that stay
	Unfinished []string `json:"unfinished,omitempty"` // sentences about what the steps cannot make equal
	Warnings   []string `json:"warnings,omitempty"`   // sentences about what the plan cannot know
	Untried    int      `json:"untried,omitempty"`    // steps that Try could not put to the server

	Unprotected []string `json:"unprotected,omitempty"` // sentences of package protection, which the caller adds
	Copies      []Copied `json:"-"`                     // for package protection

	Refused []Refused `json:"refused,omitempty"` // after Try or Write
	Applied int       `json:"applied,omitempty"` // steps, after a Write that has failed
	Written []Step    `json:"written,omitempty"` // those steps

	MoreRefusals bool `json:"moreRefusals,omitempty"` // Refused is incomplete

	skipRefused, dryRun bool

	cluster *Cluster
	access  access
	guards  guards
	// The parts of Steps, in their order. ACLs come first, so that restored data is never more public than in the copy. A
	// node whose ACL forbids a step gets a wider one, and closing takes that back.
	opening, batched, cycled, closing []Step
}

func (p *Plan) leave(format string, args ...any) {
	p.Unfinished = append(p.Unfinished, fmt.Sprintf(format, args...))
}

func (p *Plan) warn(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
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
	plan := &Plan{cluster: c, skipRefused: options.SkipRefused}
	if err := all.readOthers(ctx, c); err != nil {
		return nil, err
	}
	all.decideOthers(plan)
	slices.Reverse(plan.Newer)
	for _, p := range all.pairs[:len(nodes)] {
		if err := all.decide(p, c.kinds, plan); err != nil {
			return nil, err
		}
	}
	if err := plan.inheritACLs(ctx, all.pairs[:len(nodes)], options); err != nil {
		return nil, err
	}
	plan.listCopies(all.pairs[:len(nodes)])
	plan.warnOfOpenParent(all.byPath[options.Root])
	if options.KeepPrivate {
		plan.warnOfOpenNodes(all.pairs[:len(nodes)])
	}
	if options.Guarded {
		plan.chooseGuards()
	}
	counters := plan.planCounters(all.pairs)
	var err error
	if plan.access, err = c.access(ctx); err != nil {
		return nil, err
	}
	var deletes []Step
	for _, p := range all.pairs {
		deletes = append(deletes, plan.planNode(p, options.Exact)...)
	}
	slices.Reverse(deletes)
	plan.batched = slices.Concat(deletes, plan.batched, counters) // deletes make room within a quota
	slices.SortStableFunc(plan.batched, func(a, b Step) int { return a.rank() - b.rank() })
	plan.Steps = slices.Concat(plan.opening, plan.batched, plan.cycled, plan.closing)
	return plan, nil
}

// planNode adds the steps for the data and the ACL of a node. It returns a delete instead, because children go first.
func (p *Plan) planNode(n *pair, exact bool) (deletes []Step) {
	version := sdk.AnyVersion
	if (exact || p.guards != noGuards) && n.live != nil {
		version = n.live.Stat.Version
	}
	step := func(do string, ops ...sdk.Op) Step { return Step{Do: do, Path: n.path, ops: ops, node: n} }
	deleteOp := sdk.Op{Kind: sdk.OpDelete, Path: n.path, Version: version}
	fillsLater := n.isNew() && tooLongToCreate(n.copied)
	if fillsLater {
		n.needs |= sdk.PermWrite
	}
	checks := p.guard(n)
	acl := p.planACL(n)
	switch n.change {
	case set:
		setOp := sdk.Op{Kind: sdk.OpSetData, Path: n.path, Data: n.copied.Data, Version: version}
		p.batched = append(p.batched, step("set", append(checks, setOp)...))
	case remove:
		return []Step{step("delete", deleteOp)}
	case create, replace:
		createOp := n.copied.CreateOp(acl)
		if fillsLater {
			createOp.Data = nil
		}
		if n.byPut {
			createOp.Kind = sdk.OpPut
			p.batched = append(p.batched, step("create", sdk.Op{Kind: sdk.OpCheckAbsent, Path: n.path}, createOp))
		} else if n.change == create {
			p.batched = append(p.batched, step("create", createOp))
		} else {
			p.batched = append(p.batched, step("replace", append(checks, deleteOp, createOp)...))
		}
		if fillsLater {
			p.batched = append(p.batched, step("set", sdk.Op{Kind: sdk.OpSetData, Path: n.path, Data: n.copied.Data}))
		}
	}
	return nil
}
