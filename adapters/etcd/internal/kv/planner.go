package kv

import (
	"context"
	"slices"

	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// write is a put or the delete of one key.
type write struct {
	key     string
	data    []byte
	lease   int64
	deletes bool
}

// planner turns the writes of a copy into operations on nodes. A write knows only its key, so the planner learns about the
// nodes between the keys from the multis that fail.
type planner struct {
	store   *store.Store
	parents map[string]bool // nodes to delete that have children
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
	case op.Kind == sdk.OpDelete && code == sdk.CodeNotEmpty:
		return p.findParents(ctx, multi.Ops)
	default:
		return store.Refusal(reply)
	}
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
