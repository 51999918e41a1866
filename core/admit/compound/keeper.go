package compound

import (
	"github.com/grove-coordination/grove/core/admit/footprint"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// This file expands the writes of ClickHouse Keeper. They may change nothing, and the validators must not see a change that
// does not happen: a rule that reads the tree after the write would be wrong about it.

// growth is what the operations so far have added to a node's version and to the number of its children.
type growth struct {
	version, children int32
	created           bool // by one of them, so both count from 0
}

// grow notes what a plain operation adds. Only a write with a tryRemove needs that.
func (e *expansion) grow(op *sdk.Op) {
	if e.grown == nil {
		return
	}
	add := func(path string, version, children int32) {
		g := e.grown[path]
		e.grown[path] = growth{g.version + version, g.children + children, g.created}
	}
	switch op.Kind.Info().Change {
	case sdk.Created:
		if add(footprint.Parent(op.Path), 0, 1); !op.Mode.Sequential() {
			e.grown[op.Path] = growth{created: true}
		}
	case sdk.Changed:
		add(op.Path, 1, 0)
	case sdk.Deleted:
		add(footprint.Parent(op.Path), 0, -1)
	}
}

func isTryRemove(op sdk.Op) bool { return op.Kind == sdk.OpTryRemove }

func (e *expansion) createIfNotExists(op sdk.Op) {
	if op.Mode.Sequential() {
		e.refusal = &sdk.Rejection{Op: e.origin, Code: sdk.CodeBadArguments}
	} else if e.canLook(op.Path) && !e.look(op.Path).exists {
		op.Kind = sdk.OpCreate
		e.add(op)
	}
}

func (e *expansion) tryRemove(op sdk.Op) {
	if !e.canLook(op.Path) || !e.look(op.Path).exists {
		return
	}
	g, stat := e.grown[op.Path], sdk.Stat{}
	guard := func(kind txn.GuardKind, zxid int64) {
		if !g.created {
			e.guards = append(e.guards, txn.Guard{Kind: kind, Path: op.Path, Zxid: zxid})
		}
	}
	if !g.created {
		stat, _ = e.state.Tree.Stat(op.Path)
	}
	if op.Version != sdk.AnyVersion {
		version := stat.Version + g.version
		if stat.Version < sdk.AnyVersion && version >= sdk.AnyVersion { // the writes have left out -1
			version++
		}
		guard(txn.GuardNode, stat.Mzxid)
		if op.Version != version {
			return
		}
	}
	if guard(txn.GuardChildren, stat.Pzxid); stat.NumChildren+g.children == 0 {
		op.Kind = sdk.OpDelete
		e.add(op)
	}
}

func (e *expansion) removeRecursive(op *sdk.Op) {
	if sdk.ValidatePath(op.Path) != nil || op.Path == "/" {
		e.refusal = &sdk.Rejection{Op: e.origin, Code: sdk.CodeBadArguments}
		return
	}
	if !e.canLook(op.Path) {
		return
	}
	before := len(e.ops)
	if e.deleteTree(op.Path); e.refusal != nil {
		e.refusal.Code = sdk.CodeNotEmpty
	}
	e.fails = len(e.ops)-before > max(int(op.Limit), 0)
}
