package kv

import (
	"context"
	"slices"

	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// planner turns the evaluations of one request into multis. The mirror has only keys, so the planner learns about the nodes
// between them from the multis that fail.
type planner struct {
	store *store.Store

	missing  map[string]bool  // parents of ranges that do not exist
	children map[string]int32 // of the nodes to delete, once one of them was not empty
	whole    bool             // a range lies below more nodes than a check covers, so no key at all may change
}

// multi returns the checks and the writes of an evaluation, which has seen the mirror at a zxid.
func (p *planner) multi(e *evaluation, zxid int64) sdk.Op {
	root := p.store.Root
	ops := make([]sdk.Op, 1, 1+len(e.depends)+len(e.written))
	ops[0] = checkRevisionOp(string(root), sdk.AnyRevision) // without it, a put would create a deleted root again
	for _, d := range e.depends {
		switch {
		case d.span.Single():
			ops = append(ops, checkRevisionOp(root.Path(d.span.Start), d.revision))
		case d.span.Empty():
		case p.whole:
			ops[0].Revisions.Modified = e.base
		default:
			check := sdk.Op{Kind: sdk.OpCheckBelow, Path: root.Parent(d.span.Prefix()), Zxid: zxid}
			if p.missing[check.Path] && !hasKey(d) {
				check = sdk.Op{Kind: sdk.OpCheckAbsent, Path: check.Path}
			}
			ops = append(ops, check)
		}
	}
	ops = p.appendDeletes(ops, e.deletes)
	for _, put := range e.puts {
		op := sdk.Op{Kind: sdk.OpPut, Path: root.Path(string(put.GetKey())), Data: put.GetValue(), Lease: put.GetLease(), Parents: sdk.ModeContainer}
		if op.Data == nil { // null data is no value
			op.Data = []byte{}
		}
		ops = append(ops, op)
	}
	return sdk.Op{Kind: sdk.OpMulti, Ops: ops}
}

func checkRevisionOp(path string, revision int64) sdk.Op {
	return sdk.Op{Kind: sdk.OpCheckRevision, Path: path, Revisions: sdk.Revisions{Modified: revision}}
}

// hasKey reports whether the evaluation has seen a key in the span of a dependency.
func hasKey(d dependency) bool { return d.revision != 0 }

// appendDeletes deletes children before their parents. A node that keeps other children only loses its data.
func (p *planner) appendDeletes(ops []sdk.Op, keys []string) []sdk.Op {
	paths := make([]string, len(keys))
	for i, key := range keys {
		paths[i] = p.store.Root.Path(key)
	}
	slices.Sort(paths)
	deleted := map[string]int32{} // children, by their parent
	for _, path := range slices.Backward(paths) {
		if p.children[path] > deleted[path] {
			ops = append(ops, sdk.Op{Kind: sdk.OpPut, Path: path})
			continue
		}
		ops = append(ops, sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion})
		if parent, _ := sdk.SplitPath(path); p.children[parent] > 0 {
			deleted[parent]++
		}
	}
	return ops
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
		return p.countChildren(ctx, multi.Ops)
	default:
		return store.Refusal(reply)
	}
	return nil
}

// countChildren asks for the number of children of each node that a multi deletes.
func (p *planner) countChildren(ctx context.Context, ops []sdk.Op) error {
	var reads []sdk.Op
	for i := range ops {
		if ops[i].Kind == sdk.OpDelete {
			reads = append(reads, sdk.Op{Kind: sdk.OpExists, Path: ops[i].Path})
		}
	}
	replies, err := p.store.Read(ctx, reads...)
	if p.children == nil {
		p.children = map[string]int32{}
	}
	for i := range replies {
		p.children[reads[i].Path] = replies[i].Result.Stat.NumChildren
	}
	return err
}
