package dirimport

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/protection"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

// Restore describes the nodes of an export file or a backup as the source of an import. These records keep their paths, and
// bring their ACLs, kinds and counters. The cluster may also be ZooKeeper.
type Restore struct {
	subtree.Copy

	ACL    []sdk.ACL           // of new nodes whose records have none; nil for that of their parent
	Logins []client.Credential // of the client

	Guards          []protection.Guard // of the original
	AddedSpaces     []access.Space     // that the caller has added, or would add after a dry run
	AllowNewReaders bool
}

// recordEntry is the source of every pair that has a record. A dry run shows the reasons of rules about these nodes.
var recordEntry = &entry{mode: 0o644}

// Top returns the lowest path that has all records at or below it.
func (r *Restore) Top() string {
	top := r.Root
	for i := range r.Nodes {
		if n := &r.Nodes[i]; !n.Above && top == "" {
			top = n.Path
		} else if !n.Above {
			for top != "/" && !sdk.Below(n.Path, top) {
				top = subtree.ParentOf(top)
			}
		}
	}
	if top == "" {
		return "/"
	}
	return top
}

// pairs returns the tree of the records, which begins at /. With deletes, a file speaks for all below each of its nodes.
func (r *Restore) pairs(deletes bool) *pair {
	top := &pair{path: "/", source: recordEntry, record: &subtree.Node{Path: "/", Above: true}}
	parents := map[string]*pair{"/": top}
	for i := range r.Nodes {
		n := &r.Nodes[i]
		p := top
		if n.Path != "/" {
			p = &pair{path: n.Path, source: recordEntry, parent: parents[subtree.ParentOf(n.Path)]}
			p.parent.children = append(p.parent.children, p)
			p.searched = p.parent.searched
			parents[n.Path] = p
		}
		p.record = n
		p.searched = p.searched || n.Path == r.Root || r.Root == "" && deletes && !n.Above
	}
	return top
}

// readRecordPair reads the node of a pair. If the import searches there, it adds the children that have no record.
func (im *Import) readRecordPair(ctx context.Context, p *pair) (err error) {
	p.live, err = im.cluster.Get(ctx, p.path)
	if errors.Is(err, sdk.CodeNoAuth) && p.record != nil && p.record.Above {
		if _, explained := errors.AsType[*sdk.Refusal](err); explained { // a client with a role below may see the ACL
			p.hiddenACL, _, _ = im.Client.GetACL(ctx, p.path)
		}
		p.hidden = true
		return nil
	}
	if p.live == nil {
		return err
	}
	if p.record == nil {
		p.live.Data = nil
	} else {
		p.live.ShareData(p.record.Data)
	}
	if !p.searched || p.live.Stat.NumChildren == 0 {
		return nil
	}
	names, _, err := im.Client.Children(ctx, p.path)
	if err != nil && !errors.Is(err, sdk.CodeNoNode) {
		return err
	}
	recorded := make(map[string]bool, len(p.children))
	for _, child := range p.children {
		recorded[child.path] = true
	}
	slices.Sort(names)
	for _, name := range names {
		if path := sdk.JoinPath(p.path, name); !recorded[path] && !slices.Contains(im.Restore.Skip, path) {
			p.children = append(p.children, &pair{path: path, parent: p, searched: true})
		}
	}
	return nil
}

// flatten returns the pairs of a subtree, parents first: those with a record, and the others.
func (p *pair) flatten() (recorded, others []*pair) {
	var visit func(n *pair)
	visit = func(n *pair) {
		if n.record != nil {
			recorded = append(recorded, n)
		} else {
			others = append(others, n)
		}
		for _, child := range n.children {
			visit(child)
		}
	}
	visit(p)
	return recorded, others
}

// isHollowFile reports whether a file has only placeholders, their parents, and roots without data.
func isHollowFile(recorded []*pair) bool {
	return !slices.ContainsFunc(recorded, func(p *pair) bool {
		_, name := sdk.SplitPath(p.path)
		isChild := p.parent != nil && !p.parent.record.Above
		hasContent := len(p.record.Data) > 0 || isChild && !slices.ContainsFunc(p.children, func(c *pair) bool { return c.record != nil })
		return hasContent && !p.record.Above && !isPlaceholder(name, p.record.Data)
	})
}

// planRestore compares the records with the nodes.
func (im *Import) planRestore(ctx context.Context, top *pair) (plan *Plan, err error) {
	r := im.Restore
	recorded, others := top.flatten()
	if im.Delete && r.Root == "" && isHollowFile(recorded) {
		return nil, errors.New("the file has no content, and --delete refuses an empty source; 'grove delete --recursive' deletes a subtree")
	}
	plan = &Plan{}
	for _, p := range slices.Backward(others) {
		im.decideOther(plan, p)
	}
	slices.Reverse(plan.Newer)
	for _, p := range recorded {
		if err := im.decideRecord(plan, p); err != nil {
			return nil, err
		}
	}
	if err := im.inheritACLs(ctx, recorded); err != nil {
		return nil, err
	}
	im.warnOfOpenACLs(plan, recorded)
	if plan.access, err = im.cluster.Access(ctx); err != nil {
		return nil, err
	}
	counters := im.planCounters(plan, recorded)
	var writes []*Change
	for _, p := range slices.Concat(recorded, others) {
		writes = im.planRecord(plan, p, writes)
	}
	for _, c := range slices.Concat(counters, plan.cycles) {
		c.parent = c.node.creation
	}
	slices.Reverse(plan.deletes)
	writes = slices.Concat(plan.deletes, writes, counters) // deletes free a part of the quota
	slices.SortStableFunc(writes, func(a, b *Change) int { return a.stage() - b.stage() })
	plan.Changes = slices.Concat(plan.opening, writes, plan.cycles, plan.closing)
	plan.readers, err = protection.Lost(ctx, im.Client, r.Guards, im.restoredCopies(recorded), r.AddedSpaces...)
	if err != nil {
		return nil, err
	}
	return plan, nil
}

// leave records something that the changes cannot make equal.
func (p *Plan) leave(format string, args ...any) {
	p.Unfinished = append(p.Unfinished, fmt.Sprintf(format, args...))
}

func (p *Plan) warn(format string, args ...any) {
	p.Notices = append(p.Notices, fmt.Sprintf(format, args...))
}

// Incomplete returns an error if the cluster differs from the records of a restore even after all changes.
func (p *Plan) Incomplete() error {
	switch len(p.Unfinished) {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("incomplete: %s", p.Unfinished[0])
	}
	return fmt.Errorf("incomplete at %d nodes, which --json lists: %s", len(p.Unfinished), p.Unfinished[0])
}
