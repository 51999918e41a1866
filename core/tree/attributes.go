package tree

import "github.com/grove-coordination/grove/sdk"

// attributes returns what the Stat of a node does not show.
func (t *Tree) attributes(at number) *sdk.Attributes {
	l, leased := t.leases.of(at)
	a := &sdk.Attributes{Sequence: t.creations(t.nodes.at(at)), TTL: l.ttl, Lease: t.holders.of(at), Container: leased && l.ttl == 0}
	if entry := t.counters.of(at); entry.Writes == 0 {
		a.Revision = entry.Modified
	}
	return a
}

// raiseSequence raises the counter of a node, as if children had been created and deleted. It moves no stamp, and fires no
// watch. The counter never goes down, because a number that was given out may be a fencing token.
func (w *write) raiseSequence(op *sdk.Op) sdk.Code {
	if op.Sequence < 0 || op.Sequence > sdk.MaxSequence {
		return sdk.CodeBadArguments
	}
	at, code := w.target(op.Path, sdk.PermCreate)
	if code != sdk.OK {
		return code
	}
	t, n := w.tree, w.tree.nodes.at(at)
	if n.owner != 0 {
		return sdk.CodeNoChildrenForEphemerals
	}
	if before := t.creations(n); before < op.Sequence {
		w.note(undo{kind: counterRaised, node: at, creations: before})
		t.layers.touch(t, at)
		t.household(n).creations = op.Sequence
	}
	return sdk.OK
}
