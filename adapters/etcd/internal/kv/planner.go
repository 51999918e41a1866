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
	return sdk.Op{Kind: sdk.OpMulti, Ops: p.appendWrites(ops, e)}
}

func checkRevisionOp(path string, revision int64) sdk.Op {
	return sdk.Op{Kind: sdk.OpCheckRevision, Path: path, Revisions: sdk.Revisions{Modified: revision}}
}

// hasKey reports whether the evaluation has seen a key in the span of a dependency.
func hasKey(d dependency) bool { return d.revision != 0 }

// appendWrites appends the writes in the order of the transaction, which is that of its events. The node of a deleted key
// that may have children first loses its data. It is deleted at the end if no child is left.
func (p *planner) appendWrites(ops []sdk.Op, e *evaluation) []sdk.Op {
	paths := make([]string, len(e.order))
	for i, key := range e.order {
		paths[i] = p.store.Root.Path(key)
	}
	var parents []string
	above, deleted := ancestors(e, paths), map[string]int32{} // the second counts children by their parent
	remove := func(path string) {
		ops = append(ops, sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion})
		if parent, _ := sdk.SplitPath(path); p.children[parent] > 0 {
			deleted[parent]++
		}
	}
	for i, path := range paths {
		_, isParent := above[path]
		switch v := e.written[e.order[i]]; {
		case v != nil:
			put := sdk.Op{Kind: sdk.OpPut, Path: path, Data: v.Data, Lease: v.Lease, Parents: sdk.ModeContainer}
			if put.Data == nil { // null data is no value
				put.Data = []byte{}
			}
			ops = append(ops, put)
		case isParent || p.children[path] > 0:
			ops, parents = append(ops, sdk.Op{Kind: sdk.OpPut, Path: path}), append(parents, path)
		default:
			remove(path)
		}
	}
	slices.Sort(parents)
	for _, path := range slices.Backward(parents) {
		if !above[path] && p.children[path] <= deleted[path] {
			remove(path)
		}
	}
	return ops
}

// ancestors returns the nodes above the paths that a transaction with a delete writes. Those above a put have true.
func ancestors(e *evaluation, paths []string) map[string]bool {
	if e.deletes == 0 || len(paths) == 1 {
		return nil
	}
	above := map[string]bool{}
	for i, path := range paths {
		isPut := e.written[e.order[i]] != nil
		for path, _ = sdk.SplitPath(path); path != ""; path, _ = sdk.SplitPath(path) {
			if put, known := above[path]; known && (put || !isPut) {
				break
			}
			above[path] = isPut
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
