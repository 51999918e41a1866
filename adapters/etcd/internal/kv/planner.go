package kv

import (
	"context"
	"slices"

	"github.com/grove-coordination/grove/adapters/etcd/internal/auth"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// planner turns the plans of one request into multis. A plan knows only keys, so the planner learns about the nodes
// between them from the multis that fail.
type planner struct {
	store  *store.Store
	rights *auth.Rights // of the caller

	missing map[string]bool // parents of ranges that do not exist
	parents map[string]bool // nodes to delete that have children
	whole   bool            // a range lies below more nodes than a check covers, so no key at all may change
	created map[string]bool // parents that the caller may not create
}

// multi returns the checks and the writes of a plan.
func (p *planner) multi(e *plan) sdk.Op {
	root := p.store.Root
	ops := make([]sdk.Op, 1, 1+len(e.depends)+len(e.writes))
	ops[0] = checkRevisionOp(string(root), sdk.AnyRevision) // without it, a put would create a deleted root again
	for _, d := range e.depends {
		switch {
		case d.span.Single():
			ops = append(ops, sdk.Op{Kind: sdk.OpCheckRevision, Path: root.Path(d.span.Start), Revisions: d.wants})
		case d.span.Empty():
		case p.whole:
			ops[0].Revisions.Modified = e.base
		default:
			check := sdk.Op{Kind: sdk.OpCheckBelow, Path: root.Parent(d.span.Prefix()), Zxid: e.result.Zxid}
			if p.missing[check.Path] && d.wants == (sdk.Revisions{}) {
				check = sdk.Op{Kind: sdk.OpCheckAbsent, Path: check.Path}
			}
			ops = append(ops, check)
		}
	}
	if p.rights.At(string(root))&sdk.PermRead == 0 && !p.whole { // the caller may not make that check
		ops = ops[1:]
	}
	return sdk.Op{Kind: sdk.OpMulti, Ops: p.appendWrites(ops, e.writes)}
}

// createParents looks at the reply to a multi. If a put was refused, it creates the parents that lie above the rights of the
// caller, and reports whether another attempt can succeed.
func (p *planner) createParents(ctx context.Context, multi *sdk.Op, reply *sdk.Message) (bool, error) {
	code, index := store.Outcome(reply)
	if code != sdk.CodeNoAuth || index < 0 || multi.Ops[index].Kind != sdk.OpPut {
		return false, nil
	}
	root, path := string(p.store.Root), multi.Ops[index].Path
	for path != root && p.rights.At(path)&sdk.PermCreate != 0 {
		path, _ = sdk.SplitPath(path)
	}
	if path == root || path == multi.Ops[index].Path || p.created[path] {
		return false, nil
	}
	if p.created == nil {
		p.created = map[string]bool{}
	}
	p.created[path] = true
	return true, p.store.CreateParent(ctx, path, auth.CallerOf(ctx).Identities())
}

func checkRevisionOp(path string, revision int64) sdk.Op {
	return sdk.Op{Kind: sdk.OpCheckRevision, Path: path, Revisions: sdk.Revisions{Modified: revision}}
}

// appendWrites appends the writes in the order of the transaction, which is that of its events. The node of a deleted key
// that may have children only loses its data; the cluster deletes it with its last child.
func (p *planner) appendWrites(ops []sdk.Op, writes []write) []sdk.Op {
	paths := make([]string, len(writes))
	for i := range writes {
		paths[i] = p.store.Root.Path(writes[i].key)
	}
	var above map[string]bool
	if len(paths) > 1 && slices.ContainsFunc(writes, func(w write) bool { return w.deletes }) {
		above = ancestors(paths)
	}
	for i, path := range paths {
		op := sdk.Op{Kind: sdk.OpPut, Path: path}
		switch w := &writes[i]; {
		case !w.deletes:
			if op.Data, op.Lease, op.Parents = w.data, w.lease, sdk.ModeContainer; op.Data == nil { // null data is no value
				op.Data = []byte{}
			}
		case !above[path] && !p.parents[path]:
			op.Kind, op.Version = sdk.OpDelete, sdk.AnyVersion
		}
		ops = append(ops, op)
	}
	return ops
}

// ancestors returns the nodes above some paths.
func ancestors(paths []string) map[string]bool {
	above := map[string]bool{}
	for _, path := range paths {
		for path, _ = sdk.SplitPath(path); path != "" && !above[path]; path, _ = sdk.SplitPath(path) {
			above[path] = true
		}
	}
	return above
}

// learn looks at the reply to a multi that has failed. It returns nil if another attempt can succeed.
func (p *planner) learn(ctx context.Context, multi *sdk.Op, reply *sdk.Message) error {
	code, index := store.Outcome(reply)
	if index < 0 || reply.Result.Refusal != nil {
		return store.Refusal(reply)
	}
	switch op := &multi.Ops[index]; {
	case op.Kind == sdk.OpCheckRevision && code == sdk.CodeNoNode:
		return store.ErrRootDeleted
	case code == sdk.CodeBadVersion:
	case op.Kind == sdk.OpCheckBelow && code == sdk.CodeTooLarge:
		p.whole = true
	case op.Kind == sdk.OpCheckBelow && code == sdk.CodeNoNode, op.Kind == sdk.OpCheckAbsent && code == sdk.CodeNodeExists:
		if p.missing == nil {
			p.missing = map[string]bool{}
		}
		p.missing[op.Path] = code == sdk.CodeNoNode
	case op.Kind == sdk.OpDelete && code == sdk.CodeNotEmpty:
		return p.findParents(ctx, multi.Ops)
	default:
		return store.Refusal(reply)
	}
	return nil
}

// findParents asks which of the nodes that a multi deletes have children.
func (p *planner) findParents(ctx context.Context, ops []sdk.Op) error {
	var reads []sdk.Op
	for i := range ops {
		if ops[i].Kind == sdk.OpDelete {
			reads = append(reads, sdk.Op{Kind: sdk.OpExists, Path: ops[i].Path})
		}
	}
	replies, err := p.store.Read(ctx, reads...)
	if p.parents == nil {
		p.parents = map[string]bool{}
	}
	for i := range replies {
		p.parents[reads[i].Path] = replies[i].Result.Stat.NumChildren > 0
	}
	return err
}
