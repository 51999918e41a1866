package tree

import "github.com/grove-coordination/grove/sdk"

// This file has the writes and checks of ClickHouse Keeper. The comments in sdk/keeper.go say what they do.

func (w *write) createIfNotExists(op *sdk.Op) (sdk.Result, sdk.Code) {
	if op.Mode.Sequential() {
		return sdk.Result{}, sdk.CodeBadArguments
	}
	result, code := w.createOnTheWay(op)
	if code == sdk.CodeNodeExists || code == sdk.CodeNoAuth && w.ownsTopNode(op.Path) {
		return sdk.Result{Path: op.Path}, sdk.OK
	}
	return result, code
}

// ownsTopNode reports whether a path names a child of the root below which the writer may create nodes. ClickHouse sends a
// createIfNotExists for each ancestor of a new node, which it does not do without Keeper's operations. So with Keeper's own
// rule, a ClickHouse that has worked below a closed root would no longer start.
func (w *write) ownsTopNode(path string) bool {
	parent, name := sdk.SplitPath(path)
	if parent != rootPath || name == "" {
		return false
	}
	at := w.tree.nodes.find(path)
	return at != 0 && w.may(w.tree.nodes.at(at), sdk.JoinPath(path, "0"), sdk.PermCreate)
}

func (w *write) tryRemove(op *sdk.Op) (sdk.Result, sdk.Code) {
	if sdk.ValidatePath(op.Path) != nil {
		return sdk.Result{}, sdk.CodeBadArguments
	}
	stat, _ := w.tree.Stat(op.Path)
	switch code := w.delete(op); code {
	case sdk.OK:
		return sdk.Result{Stat: stat}, sdk.OK
	case sdk.CodeNoNode, sdk.CodeBadVersion, sdk.CodeNotEmpty:
		return sdk.Result{}, sdk.OK
	default:
		return sdk.Result{}, code
	}
}

// removeRecursive needs the journal. It refuses too many nodes without looking at them. The code for that is CodeNotEmpty
// also at Grove's own limit, because ClickHouse then deletes the nodes in portions.
func (w *write) removeRecursive(op *sdk.Op) (sdk.Result, sdk.Code) {
	t := w.tree
	root, code := w.subtreeToDelete(op.Path)
	switch {
	case code == sdk.CodeNoNode:
		return sdk.Result{}, sdk.OK
	case code != sdk.OK:
		return sdk.Result{}, code
	case t.nodes.extent(root).nodes > int64(op.Limit):
		return sdk.Result{}, sdk.CodeNotEmpty
	}
	paths, code := t.Subtree(op.Path, &w.budget)
	if code != sdk.OK {
		return sdk.Result{}, sdk.CodeNotEmpty
	}
	stat := t.stat(root)
	for _, path := range paths {
		if !w.may(t.nodes.at(t.nodes.find(path)), path, sdk.PermDelete) {
			return sdk.Result{}, sdk.CodeNoAuth
		}
		if code := w.delete(&sdk.Op{Path: path, Version: sdk.AnyVersion}); code != sdk.OK {
			return sdk.Result{}, code
		}
	}
	return sdk.Result{Stat: stat}, sdk.OK
}

func (w *write) checkNotExists(op *sdk.Op) sdk.Code {
	switch code := w.check(op); code {
	case sdk.OK:
		return sdk.CodeNodeExists
	case sdk.CodeNoNode, sdk.CodeBadVersion:
		return sdk.OK
	default:
		return code
	}
}

func (w *write) checkStat(op *sdk.Op) sdk.Code {
	if code := w.check(op); code != sdk.OK {
		return code
	}
	want := op.Stat
	got, _ := w.tree.Stat(op.Path)
	if fits(want.Czxid, got.Czxid) && fits(want.Mzxid, got.Mzxid) && fits(want.Pzxid, got.Pzxid) &&
		fits(want.Ctime, got.Ctime) && fits(want.Mtime, got.Mtime) && fits(want.EphemeralOwner, got.EphemeralOwner) &&
		fits(want.Version, got.Version) && fits(want.Cversion, got.Cversion) && fits(want.Aversion, got.Aversion) &&
		fits(want.DataLength, got.DataLength) && fits(want.NumChildren, got.NumChildren) {
		return sdk.OK
	}
	return sdk.CodeBadVersion
}

// fits reports whether a field of a Stat has the wanted value. -1 stands for any.
func fits[T int32 | int64](want, got T) bool { return want == -1 || want == got }
