package rehearse

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// Source is where nodes are read from; a client is one.
type Source interface {
	Get(ctx context.Context, path string) ([]byte, sdk.Stat, error)
	Children(ctx context.Context, path string) ([]string, sdk.Stat, error)
	GetACL(ctx context.Context, path string) ([]sdk.ACL, sdk.Stat, error)
}

// Finding is a write that the rule refuses or warns of, or on which its module fails.
type Finding struct {
	Zxid   int64  `json:"zxid,omitempty"` // of a write in the change log
	Path   string `json:"path"`
	Op     string `json:"op"`
	Reason string `json:"reason"`

	Warning bool `json:"warning,omitempty"` // the rule accepts the write
}

// Count is what was judged, and what became of it.
type Count struct {
	Judged    int `json:"judged"`
	Refused   int `json:"refused"`
	Warned    int `json:"warned,omitempty"`
	Undecided int `json:"undecided,omitempty"` // the verdict depends on what is not known any more
}

// Scan judges every matching node from root down, and reports those that the rule refuses or warns of, however they were
// written. Scan skips a node that is deleted meanwhile. The error is one of the source's, or of report.
func (r *Rehearsal) Scan(ctx context.Context, source Source, root string, report func(Finding) error) (Count, error) {
	return r.ScanPast(ctx, source, nil, root, report)
}

// Private leads a scan past the nodes that the user may not read.
type Private interface {
	// Pass notes the refusal for a node, and returns the names of the children at which the scan goes on.
	Pass(ctx context.Context, path string, refusal error) []string
}

// ScanPast is Scan, but does not end at a node that the user may not read, unless private is nil.
func (r *Rehearsal) ScanPast(ctx context.Context, source Source, private Private, root string,
	report func(Finding) error,
) (count Count, err error) {
	source = r.withKeys(ctx, source)
	reach, excluded, created := newReach(r.rule.Paths), newExclusions(r.rule.Exclude), make(creations)
	for paths := []string{root}; len(paths) > 0; {
		if ctx.Err() != nil {
			return count, ctx.Err()
		}
		path := paths[len(paths)-1]
		paths = paths[:len(paths)-1]
		matches, names, all := excluded.narrow(reach, path)
		var err error
		if all || path == root && root != "/" { // a missing root is an error
			names, _, err = source.Children(ctx, path)
		}
		if errors.Is(err, sdk.CodeNoNode) && path != root {
			continue
		}
		if private != nil && errors.Is(err, sdk.CodeNoAuth) {
			names, matches, err = private.Pass(ctx, path, err), false, nil
		}
		if err != nil {
			return count, fmt.Errorf("%s: %w", path, err)
		}
		slices.Sort(names)
		for _, child := range slices.Backward(names) {
			paths = append(paths, sdk.JoinPath(path, child))
		}
		if !matches {
			continue
		}
		err = r.scanNode(ctx, source, created, path, &count, report)
		if private != nil && errors.Is(err, sdk.CodeNoAuth) {
			private.Pass(ctx, path, err) // the children that can match are in paths already
		} else if err != nil {
			return count, err
		}
	}
	return count, nil
}

func (r *Rehearsal) scanNode(ctx context.Context, source Source, created creations, path string, count *Count,
	report func(Finding) error,
) error {
	op, stat, err := making(ctx, source, path)
	switch {
	case errors.Is(err, sdk.CodeNoNode):
		return nil
	case err != nil:
		return fmt.Errorf("%s: %w", path, err)
	}
	parent, _ := sdk.SplitPath(path)
	if op.Data == nil && r.stage.keys.holdsKeys(parent) { // it is no key
		if !r.door.JudgesParent(path) {
			return nil
		}
		inUse, err := r.stage.keys.leadsToKey(ctx, path)
		if !inUse {
			return err
		}
	}
	if len(op.Data) == 0 {
		op.Lease = sdk.KeepLease // the key may belong to a lock: see stage.LeaseOf
	}
	before := r.calls()
	tree := &earlier{live: live{ctx: ctx, source: source, hidden: path}, zxid: stat.Mzxid, created: created}
	node := existing{Rehearsal: r, tree: tree, create: *op, stat: stat}
	verdict, undecided := node.verdict(ctx)
	if err := cmp.Or(ctx.Err(), node.tree.err, r.stage.keys.err); err != nil || r.stage.keys.deleted == path {
		return err
	}
	if r.calls() > before {
		count.Judged++
	}
	if undecided {
		count.Undecided++
	}
	if !r.door.Judges(op) {
		op = node.set()
	}
	return count.add(verdict, 0, op, report)
}

// add counts and reports the refusal or the warnings in the verdict on a write.
func (c *Count) add(verdict admit.Verdict, zxid int64, write *sdk.Op, report func(Finding) error) error {
	finding := func(at int, reason string) Finding {
		op := write
		if op.Kind == sdk.OpMulti {
			op = &op.Ops[min(max(at, 0), len(op.Ops)-1)]
		}
		return Finding{Zxid: zxid, Path: op.Path, Op: op.Kind.String(), Reason: reason, Warning: verdict.Refusal == nil}
	}
	if verdict.Refusal != nil {
		c.Refused++
		return report(finding(verdict.Refusal.Op, verdict.Refusal.Reason))
	}
	c.Warned += min(len(verdict.Warnings), 1)
	for _, warning := range verdict.Warnings {
		if err := report(finding(warning.Op, warning.Reason)); err != nil {
			return err
		}
	}
	return nil
}

// making returns the create that would make a node as it is, and the node's stat.
func making(ctx context.Context, source Source, path string) (*sdk.Op, sdk.Stat, error) {
	data, stat, err := source.Get(ctx, path)
	if err != nil {
		return nil, stat, err
	}
	acl, _, err := source.GetACL(ctx, path)
	if err != nil && !errors.Is(err, sdk.CodeNoAuth) {
		return nil, stat, err
	}
	op := &sdk.Op{Kind: sdk.OpCreate, Path: path, Data: data, ACL: acl}
	if stat.EphemeralOwner > 0 {
		op.Mode = sdk.ModeEphemeral
	}
	return op, stat, nil
}

func (r *Rehearsal) calls() int64 { return r.Status().Calls }

// live reads the tree from a source, except for one node.
type live struct {
	ctx     context.Context // of the scan
	source  Source
	hidden  string   // "" for none
	instead sdk.Node // of the hidden node
	err     error    // the first, beside that there is no such node
}

var _ admit.Nodes = (*live)(nil)

// Get implements admit.Nodes.
func (l *live) Get(path string) sdk.Node {
	if path == l.hidden {
		return l.instead
	}
	data, stat, err := l.source.Get(l.ctx, path)
	if l.failed(path, err) {
		return sdk.Node{}
	}
	return sdk.Node{Present: true, Data: data, Stat: stat}
}

// Children implements admit.Nodes.
func (l *live) Children(path string) ([]string, int64) {
	names, stat, err := l.source.Children(l.ctx, path)
	if l.failed(path, err) {
		return nil, 0
	}
	parent, hidden := sdk.SplitPath(l.hidden)
	slices.Sort(names)
	return slices.DeleteFunc(append([]string{}, names...), func(n string) bool { return path == parent && n == hidden && !l.instead.Present }), stat.Pzxid
}

// Allowed implements admit.Nodes.
func (l *live) Allowed([]sdk.Identity, *sdk.Op) sdk.Code { return sdk.OK }

func (l *live) failed(path string, err error) bool {
	if err != nil && !errors.Is(err, sdk.CodeNoNode) && l.err == nil {
		l.err = fmt.Errorf("%s: %w", path, err)
	}
	return err != nil
}
