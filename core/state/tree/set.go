package tree

import "github.com/grove-coordination/grove/sdk"

// setData replaces the data of a node; the same data counts as well.
func (w *write) setData(op *sdk.Op) (sdk.Result, sdk.Code) {
	at, code := w.target(op.Path, sdk.PermWrite)
	if code != sdk.OK {
		return sdk.Result{}, code
	}
	t, n := w.tree, w.tree.nodes.at(at)
	_, encoded, data := t.nodes.records.at(n.record)
	rev := parseRevision(encoded)
	old := Version{Stamp: rev.stamp(n), Number: rev.version, Data: data}
	free := t.quotas.complete && isCompaction(t, op.Path, op.Data)
	if !free && !w.affords(op.Path, growth{amount: amount{bytes: int64(len(op.Data) - len(old.Data))}}) {
		return sdk.Result{}, sdk.CodeQuotaExceeded
	}
	if !matches(op.Version, rev.version) {
		return sdk.Result{}, sdk.CodeBadVersion
	}
	return sdk.Result{Stat: w.rewrite(at, op.Path, op.Data, rev, old)}, sdk.OK
}

// rewrite gives other data to a node that has the given revision and version, and returns its stat.
func (w *write) rewrite(at number, path string, data []byte, rev revision, old Version) sdk.Stat {
	t, n := w.tree, w.tree.nodes.at(at)
	w.note(undo{kind: sdk.Changed, node: at, before: rev, data: old.Data, holder: t.holders.of(at)})
	t.setData(at, data, rev.written(n, w.at, next(rev.version)))
	v := t.view(at)
	w.tell(sdk.Change{Kind: sdk.Changed, Path: path, Data: v.data, Version: v.version}, n, old)
	w.track(at, v.holder)
	return v.stat()
}

// Unversion gives a node the data version -1, which ZooKeeper's /zookeeper/config always has. effects are those of the
// write before, which say so too.
func (t *Tree) Unversion(path string, effects []Effect) {
	at := t.nodes.find(path)
	if at == 0 {
		return
	}
	rev := t.nodes.revision(t.nodes.at(at))
	rev.version = sdk.AnyVersion
	t.revise(at, rev)
	for i := range effects {
		if effects[i].Path == path {
			effects[i].Change.Version = sdk.AnyVersion
		}
	}
}

// setACL replaces the ACL of a node, and moves no stamp. A multi may not hold it, so there is nothing to take back.
func (w *write) setACL(op *sdk.Op) (sdk.Result, sdk.Code) {
	if sdk.ValidatePath(op.Path) != nil {
		return sdk.Result{}, sdk.CodeBadArguments
	}
	acl, ok := w.resolveACL(op.ACL)
	if !ok {
		return sdk.Result{}, sdk.CodeInvalidACL
	}
	at, code := w.target(op.Path, sdk.PermAdmin)
	if code != sdk.OK {
		return sdk.Result{}, code
	}
	t, n := w.tree, w.tree.nodes.at(at)
	rev := t.nodes.revision(n)
	if !matches(op.Version, rev.aversion) {
		return sdk.Result{}, sdk.CodeBadVersion
	}
	more := ACLBytes(acl) - ACLBytes(t.nodes.entries(n))
	if !w.affords(op.Path, growth{amount{meta: more}, t.nodes.size(n).meta + more}) {
		return sdk.Result{}, sdk.CodeQuotaExceeded
	}
	rev.aversion = next(rev.aversion)
	t.revise(at, rev)
	former := t.nodes.entries(n)
	t.nodes.setList(n, acl)
	w.tell(sdk.Change{Kind: sdk.ACLChanged, Path: op.Path, Version: rev.aversion}, n, t.nodes.held(n))
	w.effects[len(w.effects)-1].FormerACL = former
	return sdk.Result{Stat: t.stat(at)}, sdk.OK
}

// check compares the version of a node and changes nothing.
func (w *write) check(op *sdk.Op) sdk.Code {
	at, code := w.target(op.Path, sdk.PermRead)
	if code == sdk.OK && !matches(op.Version, w.tree.nodes.revision(w.tree.nodes.at(at)).version) {
		return sdk.CodeBadVersion
	}
	return code
}

// target finds the node that an op works on and whose permission it needs.
func (w *write) target(path string, perm sdk.Perm) (number, sdk.Code) {
	if sdk.ValidatePath(path) != nil {
		return 0, sdk.CodeBadArguments
	}
	at := w.tree.nodes.find(path)
	switch {
	case at == 0:
		return 0, sdk.CodeNoNode
	case !w.may(w.tree.nodes.at(at), path, perm):
		return 0, sdk.CodeNoAuth
	}
	return at, sdk.OK
}

// checkImportRecord decides whether the writer may record an import. The history stores the record.
func (w *write) checkImportRecord(op *sdk.Op) sdk.Code {
	_, code := w.target(op.Path, sdk.PermWrite)
	if code == sdk.OK && len(op.Data) > sdk.MaxImportRecord {
		return sdk.CodeTooLarge
	}
	return code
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
	if before := t.nodes.creations(n); before < op.Sequence {
		w.note(undo{kind: counterRaised, node: at, creations: before})
		t.layers.touch(t, at)
		t.nodes.household(n).creations = op.Sequence
	}
	return sdk.OK
}
