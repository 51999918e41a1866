package tree

import (
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// put sets the data of a node, or creates it with its parents, and attaches it to a lease. It needs the journal.
func (w *write) put(op *sdk.Op) (result sdk.Result, code sdk.Code) {
	if !ValidPut(op) {
		return result, sdk.CodeBadArguments
	}
	t := w.tree
	if op.Lease > 0 {
		if _, code = t.expiries.ofClient(w.who.Identities, op.Lease); code != sdk.OK {
			return result, code
		}
	}
	at := number(0)
	if !op.Mode.Sequential() {
		at = t.nodes.find(op.Path)
	}
	changes := op.Lease != sdk.KeepLease && op.Lease != t.holders.of(at)
	if changes && op.Lease > 0 && !t.leaseHasRoom(op.Lease, op.Path) {
		return result, sdk.CodeTooLarge
	}
	switch {
	case at == 0:
		result, code = w.createWithParents(op)
		at = t.nodes.find(result.Path)
	case changes && (t.nodes.at(at).owner != 0 || reserved(op.Path)):
		code = sdk.CodeBadArguments
	case changes && !w.may(t.nodes.at(t.nodes.at(at).parent), op.Path, sdk.PermDelete):
		code = sdk.CodeNoAuth
	default:
		result, code = w.setData(&sdk.Op{Path: op.Path, Data: op.Data, Version: sdk.AnyVersion})
		result.Path = op.Path
	}
	if code != sdk.OK {
		return sdk.Result{}, code
	}
	if changes {
		t.hold(at, op.Lease)
	}
	return result, sdk.OK
}

// ValidPut reports whether a put has a path, modes and a lease that the tree may accept.
func ValidPut(op *sdk.Op) bool {
	path := op.Path
	if op.Mode.Sequential() {
		path += "0"
	}
	return (op.Mode == sdk.ModePersistent || op.Mode == sdk.ModePersistentSequential) && op.Lease >= sdk.KeepLease &&
		(op.Parents == sdk.ModePersistent || op.Parents == sdk.ModeContainer) && sdk.ValidatePath(path) == nil
}

func (w *write) createWithParents(op *sdk.Op) (result sdk.Result, code sdk.Code) {
	t := w.tree
	parent, end := t.nodes.root, 0 // the deepest parent that exists, and where its path ends
	for {
		length := strings.IndexByte(op.Path[end+1:], '/')
		if length < 0 {
			break
		}
		child := t.nodes.child(parent, op.Path[end+1:end+1+length])
		if child == 0 {
			break
		}
		parent, end = child, end+1+length
	}
	creates, ok := PutCreates(op, end, t.nodes.entries(t.nodes.at(parent)), &w.budget)
	if !ok {
		return result, sdk.CodeTooLarge
	}
	OpenNewSpace(t, op, creates)
	w.inherits, w.parental = len(op.ACL) == 0, w.budget.ForKeys
	last := len(creates) - 1
	for i := 0; i < last && code == sdk.OK; i++ {
		_, code = w.createOnTheWay(&creates[i])
	}
	w.parental = false
	if code == sdk.OK {
		result, code = w.create(&creates[last])
	}
	w.inherits = false
	return result, code
}

// PutCreates returns the creates of a put whose deepest existing parent is op.Path[:end] and has the given ACL. It reports
// false if too many parents are missing.
func PutCreates(op *sdk.Op, end int, inherited []sdk.ACL, budget *Budget) (creates []sdk.Op, ok bool) {
	acl := op.ACL
	if len(acl) == 0 {
		acl = inherited
	}
	for i := end + 1; i < len(op.Path); i++ {
		if op.Path[i] != '/' {
			continue
		}
		if len(creates) == sdk.MaxPutParents && !budget.ForKeys || !budget.Spend(1, int64(i)) {
			return nil, false
		}
		parent := sdk.Op{Kind: sdk.OpCreate, Path: op.Path[:i], ACL: acl, Mode: op.Parents}
		if op.Parents == sdk.ModeContainer {
			parent.Kind = sdk.OpCreateContainer
		}
		creates = append(creates, parent)
	}
	return append(creates, sdk.Op{Kind: sdk.OpCreate, Path: op.Path, Data: op.Data, ACL: acl, Mode: op.Mode}), true
}
