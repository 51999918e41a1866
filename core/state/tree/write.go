package tree

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Write applies one create of any kind, delete, setData, setACL, multi or write of Grove's own, all or nothing, and appends
// what it did to dst, in order. When the code is not OK, or a multi failed, the tree is as it was and nothing is appended.
// A multi that failed has code OK and says so in Result.Multi, as on the wire; one that holds an op no multi may hold gets
// CodeMarshallingError. Any other kind gets CodeUnimplemented.
//
// Nothing of op and who is kept: names, data and ACLs are copied, so that a node does not hold the log entry it came in.
// The path in results and effects may share memory with op. That the session of an ephemeral lives is the caller's to
// check.
func (t *Tree) Write(at Stamp, who Actor, op *sdk.Op, dst []Effect) (sdk.Result, sdk.Code, []Effect) {
	w := begin(t, at, who, dst)
	var result sdk.Result
	var code sdk.Code
	switch info := op.Kind.Info(); {
	case !info.Writes:
		code = sdk.CodeUnimplemented
	case info.Request.Ops:
		result, code = w.multi(op.Ops)
	case info.Compound:
		result, code = w.compound(op)
	default:
		result, code = w.apply(op)
	}
	w.explain(op, &result)
	return result, code, w.settle()
}

// write is one transaction under way. Each op first finds out whether it may go on and only then changes anything, so
// that a journal is needed only where ops stand together.
type write struct {
	tree     *Tree
	at       Stamp
	who      Actor
	effects  []Effect
	told     int   // effects of earlier transactions
	passed   int64 // limits that it may go beyond, and does
	budget   Budget
	inherits bool // the create at hand has the ACL of its parent, which needs no check
	parental bool // the create at hand makes the parent of a key, which needs no role
	keep     bool // the journal is kept: this is a multi
	repeats  bool // it may write a key twice
	journal  []undo
	tally    tally
	refusal  *sdk.Refusal // by a quota or the room
}

// begin starts a transaction that appends its effects to dst.
func begin(t *Tree, at Stamp, who Actor, dst []Effect) *write {
	return &write{tree: t, at: at, who: who, effects: dst, told: len(dst)}
}

// settle ends a transaction and returns the effects. Only now do revisions and quotas change, so a transaction that fails
// leaves no trace in them, and limits hold from the next one on.
func (w *write) settle() []Effect {
	w.prune()
	t, done := w.tree, w.effects[w.told:]
	w.tally.settle(t, w.effects)
	if Condensed(done) {
		t.pinned = len(t.limbo)
	}
	t.bury(buryAtOnce + 2*len(done))
	if len(done) > 0 {
		t.quotas.passed += w.passed
	}
	t.quotas.settle(done, t.setData)
	return w.effects
}

// apply does one op that is not a multi.
func (w *write) apply(op *sdk.Op) (sdk.Result, sdk.Code) {
	if op.Kind == sdk.OpKeys { // the roles decide about each key, and not about the root
		return w.keys(op)
	}
	if w.hidden(op) {
		return sdk.Result{}, sdk.CodeNoAuth
	}
	switch op.Kind {
	case sdk.OpCreate, sdk.OpCreate2, sdk.OpCreateContainer, sdk.OpCreateTTL:
		return w.createOrReport(op)
	case sdk.OpDelete:
		return sdk.Result{}, w.delete(op)
	case sdk.OpSetData:
		return w.setData(op)
	case sdk.OpSetACL:
		return w.setACL(op)
	case sdk.OpCheck:
		return sdk.Result{}, w.check(op)
	case sdk.OpRaiseSequence:
		return sdk.Result{}, w.raiseSequence(op)
	case sdk.OpCheckZxid, sdk.OpCheckAbsent, sdk.OpCheckBelow:
		return sdk.Result{}, w.checkExactly(op)
	case sdk.OpCheckRevision:
		return sdk.Result{}, w.checkRevision(op)
	case sdk.OpSetRevision:
		return sdk.Result{}, w.setRevision(op)
	case sdk.OpCountRevisions:
		return sdk.Result{}, w.countRevisions(op)
	case sdk.OpRecordImport:
		return sdk.Result{}, w.checkImportRecord(op)
	case sdk.OpGrantLease:
		return w.grantLease(op)
	case sdk.OpRenewLease, sdk.OpRevokeLease:
		return w.useLease(op)
	case sdk.OpSetLeaseEnd:
		return w.setLeaseEnd(op)
	case sdk.OpPut:
		return w.put(op)
	case sdk.OpDeleteTree:
		return sdk.Result{}, w.deleteTree(op)
	case sdk.OpCreateIfNotExists:
		return w.createIfNotExists(op)
	case sdk.OpTryRemove:
		return w.tryRemove(op)
	case sdk.OpRemoveRecursive:
		return w.removeRecursive(op)
	case sdk.OpCheckNotExists:
		return sdk.Result{}, w.checkNotExists(op)
	case sdk.OpCheckStat:
		return sdk.Result{}, w.checkStat(op)
	}
	return sdk.Result{}, sdk.CodeUnimplemented
}

// may reports whether the writer has the permission at a path, where the ACL of n decides.
func (w *write) may(n *node, path string, perm sdk.Perm) bool {
	return Allows(w.tree.roles, w.tree.nodes.entries(n), w.who.Identities, path, perm) ||
		SpaceAllows(w.tree, w.tree.roles, w.who.Identities, path, perm)
}

// tell appends an effect. The change comes without what is the same for every kind.
func (w *write) tell(change sdk.Change, n *node, before Version) {
	t := w.tree
	change.Owner = t.owners.session(n.owner)
	w.effects = append(w.effects, Effect{
		Change: change, ACL: t.nodes.entries(n), ParentACL: t.nodes.entries(t.nodes.at(n.parent)), Before: before,
	})
}

// cut splits a path that is to be created or deleted at its last slash, asking no more of it than that there is one and
// no NUL: whether the parent is there is told before whether the path is valid.
func cut(path string) (parent, name string, ok bool) {
	slash := strings.LastIndexByte(path, '/')
	if slash < 0 || strings.IndexByte(path, 0) >= 0 {
		return "", "", false
	}
	return path[:slash], path[slash+1:], true
}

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
	var aclBytes int64
	for i := range ops {
		before := len(w.effects)
		result, code := w.apply(&ops[i])
		if code == sdk.OK && w.tree.limitsACLs {
			aclBytes += writtenACLBytes(w.effects[before:])
		}
		if aclBytes > maxWrittenACLBytes {
			code = sdk.CodeTooLarge
			w.refusal = &sdk.Refusal{Reason: "the nodes that one transaction creates or sets may have 128 MiB of ACLs together", Code: code}
		}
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

// maxWrittenACLBytes limits the ACLs of the nodes that a multi creates or sets. A node counts each time, because the tree
// and the history read its ACL each time, and a small request can write the same node thousands of times.
const maxWrittenACLBytes = 128 << 20

// LimitACLs turns on maxWrittenACLBytes, which belongs to feature level 8. A snapshot does not record that.
func LimitACLs(t *Tree) { t.limitsACLs = true }

func writtenACLBytes(effects []Effect) (bytes int64) {
	for i := range effects {
		if e := &effects[i]; e.Kind == sdk.Created || e.Kind == sdk.Changed {
			bytes += ACLBytes(e.ACL)
		}
	}
	return bytes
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
