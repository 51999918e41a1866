package tree

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/internal/keys"
	"github.com/grove-coordination/grove/sdk"
)

// keys applies a transaction on keys. It needs the journal. If a write fails, the result has the path of its key.
func (w *write) keys(op *sdk.Op) (sdk.Result, sdk.Code) {
	root := sdk.KeyRoot(op.Path)
	view := Keys(w.tree, root)
	if view == nil {
		return sdk.Result{}, sdk.CodeNoNode
	}
	options := keys.Options{NoResult: w.who.Absent}
	if slices.ContainsFunc(op.Keys.Then, mayLease) || slices.ContainsFunc(op.Keys.Else, mayLease) {
		options.Leases = leaseUser{&w.tree.expiries, w.who.Identities}
	}
	result, writes, err := keys.Evaluate(view, op.Keys, options)
	if err != nil {
		return sdk.Result{}, err.(sdk.Code)
	}
	var puts []string // their keys in ascending order, if the transaction also deletes
	if slices.ContainsFunc(writes, func(each keys.Write) bool { return each.Data == nil }) {
		for i := range writes {
			if writes[i].Data != nil {
				puts = append(puts, writes[i].Key)
			}
		}
		slices.Sort(puts)
	}
	w.budget.ForKeys, w.journal, w.effects = true, make([]undo, 0, len(writes)), slices.Grow(w.effects, len(writes))
	for rest := keys.NewCursor(view, writes); rest.Next(); { // the view lists the deleted keys until the transaction settles
		var code sdk.Code
		path := root.Path(rest.Key)
		if each := (sdk.Op{Kind: sdk.OpPut, Path: path, Data: rest.Data, Lease: rest.Lease, Parents: sdk.ModeContainer}); w.hidden(&each) {
			code = sdk.CodeNoAuth
		} else if each.Data == nil {
			code = w.deleteKey(view, rest.Key, path, isAbove(rest.Key, puts))
		} else {
			_, code = w.put(&each)
		}
		if code != sdk.OK {
			return sdk.Result{Path: path}, code
		}
	}
	if result != nil {
		result.Zxid = w.at.Zxid
	}
	return sdk.Result{Keys: result}, sdk.OK
}

func mayLease(step sdk.KeyStep) bool { return step.Lease > 0 || step.Kind == sdk.KeyNested }

// leaseUser checks the leases of one client's puts.
type leaseUser struct {
	expiries *expiryTable
	who      []sdk.Identity
}

// CheckLease reports whether the lease exists and the client may use it.
func (u leaseUser) CheckLease(id int64) sdk.Code {
	_, code := u.expiries.ofClient(u.who, id)
	return code
}

// isAbove reports whether the node of a key is above that of one of some sorted keys.
func isAbove(key string, sorted []string) bool {
	if len(sorted) == 0 {
		return false
	}
	key += "/"
	i, _ := slices.BinarySearch(sorted, key)
	return i < len(sorted) && strings.HasPrefix(sorted[i], key)
}

// deleteKey deletes the value of a node. A node that has children, or is above another write of the transaction, only loses
// its data, and goes with its last child. The root of a space stays even then.
func (w *write) deleteKey(before *KeyView, key, path string, abovePut bool) sdk.Code {
	t := w.tree
	at := t.nodes.find(path)
	switch n := t.nodes.at(at); {
	case !w.may(t.nodes.at(n.parent), path, sdk.PermDelete):
		return sdk.CodeNoAuth
	case abovePut, t.nodes.children(n) > 0, n.family != 0 && before.Count(sdk.KeyPrefix(key+"/")) > 0, isRootKey(t, path):
		w.clearValue(path, at)
	default:
		w.remove(path, at)
	}
	return sdk.OK
}

// maxRetentionData is the size up to which the data of a counted subtree's root needs no room.
const maxRetentionData = 4 << 10

// isCompaction reports whether data at a path may be an sdk.KeyRetention, with which a client makes room.
func isCompaction(t *Tree, path string, data []byte) bool {
	return len(data) <= maxRetentionData && Keys(t, sdk.KeyRoot(path)) != nil
}

// MakesRoom reports whether a put or a setData only deletes a value of a counted subtree, or may compact the subtree. A full
// server accepts such a write.
func MakesRoom(t *Tree, op *sdk.Op) bool {
	if op.Kind != sdk.OpSetData && (op.Kind != sdk.OpPut || op.Mode.Sequential() || op.Lease > 0) {
		return false
	}
	return isCompaction(t, op.Path, op.Data) || op.Data == nil && IsCounted(t, op.Path) && t.nodes.find(op.Path) != 0
}
