package tree

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// multi does all ops or none. Each sees what those before it did.
func (w *write) multi(ops []sdk.Op) (sdk.Result, sdk.Code) {
	for i := range ops {
		if !ops[i].Kind.InMulti() {
			return sdk.Result{}, sdk.CodeMarshallingError
		}
		w.repeats = w.repeats || ops[i].Kind.Info().Grows && w.tree.counters.rootOf(ops[i].Path) != 0
	}
	w.keep, w.journal, w.effects = true, make([]undo, 0, len(ops)), slices.Grow(w.effects, len(ops))
	results := make([]sdk.OpResult, len(ops))
	for i := range ops {
		result, code := w.apply(&ops[i])
		if code != sdk.OK {
			w.rollBack()
			fail(results, i, code)
			return sdk.Result{Multi: results}, sdk.OK
		}
		results[i] = outcome(&ops[i], result)
	}
	w.commit()
	return sdk.Result{Multi: results}, sdk.OK
}

// compound does an op that may change several nodes, completely or not at all.
func (w *write) compound(op *sdk.Op) (sdk.Result, sdk.Code) {
	w.keep = true
	result, code := w.apply(op)
	if code == sdk.OK {
		w.commit()
	} else {
		w.rollBack()
	}
	return result, code
}

// outcome is the result of one op that succeeded. Containers and nodes with a time to live answer as create2.
func outcome(op *sdk.Op, result sdk.Result) sdk.OpResult {
	kind := op.Kind
	if kind == sdk.OpCreateContainer || kind == sdk.OpCreateTTL || kind == sdk.OpCreate && op.Mode == sdk.ModeContainer {
		kind = sdk.OpCreate2
	}
	return sdk.OpResult{Kind: kind, Path: result.Path, Stat: result.Stat}
}

// fail turns the results of a multi into those of one whose op at index at failed.
func fail(results []sdk.OpResult, at int, code sdk.Code) {
	for i := range results {
		results[i] = sdk.OpResult{Kind: sdk.OpError, Code: sdk.CodeRuntimeInconsistency}
	}
	for i := range at {
		results[i].Code = sdk.OK
	}
	results[at].Code = code
}

// undo is what it takes to take one change back.
type undo struct {
	kind    sdk.ChangeKind
	node    number
	path    string // created, deleted
	pzxid   int64  // created, deleted: of the parent before
	expiry  expiry // deleted: if expires is set
	expires bool
	before  revision // changed
	data    []byte
	holder  int64 // deleted, changed: the lease to which it was attached

	creations int64    // counterRaised: of the node before
	many      *deletes // manyDeleted
}

// counterRaised is the kind of an undo for raiseSequence, which has no effect that clients are told of.
const counterRaised sdk.ChangeKind = 0

// manyDeleted is the kind of an undo for a list of deletes.
const manyDeleted sdk.ChangeKind = 0xff

// note enters into the journal what is about to be changed, if one is kept.
func (w *write) note(u undo) {
	if w.keep {
		w.journal = append(w.journal, u)
	}
}

// commit lets go of what a rollback would have wanted.
func (w *write) commit() {
	for i := range w.journal {
		if u := &w.journal[i]; u.kind == sdk.Deleted {
			w.tree.limbo = append(w.tree.limbo, u.node)
		} else if u.kind == manyDeleted {
			u.many.commit()
		}
	}
}

// rollBack takes everything in the journal back, the latest first.
func (w *write) rollBack() {
	t := w.tree
	for _, u := range slices.Backward(w.journal) {
		n := t.nodes.at(u.node)
		switch u.kind {
		case sdk.Created:
			t.unlink(u.node, u.path)
			t.limbo = append(t.limbo, u.node)
			family := t.nodes.household(t.nodes.at(n.parent))
			family.creations, family.pzxid = family.creations-1, u.pzxid
		case sdk.Deleted:
			t.link(u.node, u.path, true)
			t.hold(u.node, u.holder)
			if u.expires {
				t.expiries.give(u.node, u.expiry, n.owner != 0)
			}
			t.nodes.household(t.nodes.at(n.parent)).pzxid = u.pzxid
		case sdk.Changed:
			t.setData(u.node, u.data, u.before)
			t.hold(u.node, u.holder)
		case manyDeleted:
			u.many.rollBack()
		case counterRaised:
			t.nodes.household(n).creations = u.creations
		}
	}
	t.bury(len(w.journal))
	clear(w.effects[w.told:])
	w.effects, w.tally = w.effects[:w.told], tally{}
}
