package tree

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Room limits the growth of a tree beside the quotas. Its answers must be the same on every server.
type Room interface {
	// Refusal returns why the node at a path may not grow by some bytes, as [Weight] counts them, or "". It only reads.
	Refusal(path string, bytes int64) string
}

// SetRoom makes a tree ask a room from now on, except for superusers. A snapshot of the tree does not record that.
func SetRoom(t *Tree, room Room) { t.room = room }

// nodeWeight is what a node weighs beside its name, data and ACL. It takes 72 bytes, and the 59 of an open ACL are shared.
// The number decides which writes Apply refuses, so it can change only with a feature level.
const nodeWeight = 72 - 59

func (a amount) weight() int64 { return a.bytes + a.meta + nodeWeight*a.nodes }

// Weight returns about the memory of the nodes at and below a path. Unlike the footprint, it is the same on all members.
func Weight(t *Tree, path string) int64 { return t.nodes.extent(t.nodes.find(path)).weight() }

// TotalWeight returns the [Weight] of the whole tree.
func TotalWeight(t *Tree) int64 { return t.nodes.extent(t.nodes.root).weight() }

// AddedWeight returns by how much an effect has changed the [Weight].
func AddedWeight(e *Effect) int64 {
	_, name := sdk.SplitPath(e.Path)
	switch meta := int64(len(name)) + ACLBytes(e.ACL); e.Kind {
	case sdk.Created:
		return amount{1, int64(len(e.Data)), meta}.weight()
	case sdk.Deleted:
		return -amount{1, int64(len(e.Before.Data)), meta}.weight()
	case sdk.ACLChanged:
		return ACLBytes(e.ACL) - ACLBytes(e.FormerACL)
	}
	return int64(len(e.Data) - len(e.Before.Data))
}

// maxRefusedPath limits the bytes of a path that a refusal keeps.
const maxRefusedPath = 4 << 10

// fits reports whether the room allows a growth, and keeps the refusal if not.
func (w *write) fits(path string, more amount) bool {
	if w.tree.room == nil || more.weight() <= 0 {
		return true
	}
	reason := w.tree.room.Refusal(path, more.weight())
	if reason == "" || sdk.IsSuper(w.who.Identities) {
		return true
	}
	return w.refuse(path, reason)
}

// refuse keeps the reason why a node may not grow, and returns false. The reason is no part of the state.
func (w *write) refuse(path, reason string) bool {
	w.refusal = &sdk.Refusal{Reason: reason, Path: path, Code: sdk.CodeQuotaExceeded}
	return false
}

// explain adds the refusal of a quota or of the room to the result of the write, if there is one.
func (w *write) explain(op *sdk.Op, result *sdk.Result) {
	r := w.refusal
	if r == nil {
		return
	}
	r.Op = max(slices.IndexFunc(result.Multi, func(r sdk.OpResult) bool { return r.Code != sdk.OK }), 0)
	if op.Kind == sdk.OpMulti {
		op = &op.Ops[r.Op]
	}
	if op.Kind != sdk.OpKeys && op.Kind != sdk.OpGrantLease { // the node that grows may be a parent, or have a sequence number
		r.Path = op.Path
	}
	r.Path, result.Refusal = strings.Clone(r.Path[:min(len(r.Path), maxRefusedPath)]), r
}
