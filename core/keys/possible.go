package keys

import "github.com/grove-coordination/grove/sdk"

// Possible returns what an sdk.OpKeys may write in any branch, as other operations: a put, a delete, or for a span the
// deleteTree of the deepest node above all its keys.
func Possible(op *sdk.Op) (ops []sdk.Op) {
	root := sdk.KeyRoot(op.Path)
	for step := range op.Keys.Steps {
		switch span := step.Span; {
		case step.Kind == sdk.KeyPut && span.Start != "":
			ops = append(ops, sdk.Op{Kind: sdk.OpPut, Path: root.Path(span.Start), Data: step.Data, Lease: step.Lease})
		case step.Kind != sdk.KeyDelete:
		case !span.Single():
			ops = append(ops, sdk.Op{Kind: sdk.OpDeleteTree, Path: root.Parent(span.Prefix())})
		case span.Start != "":
			ops = append(ops, sdk.Op{Kind: sdk.OpDelete, Path: root.Path(span.Start)})
		}
	}
	return ops
}

// MayPut reports whether a branch of a transaction has a put.
func MayPut(txn *sdk.KeyTxn) bool {
	for step := range txn.Steps {
		if step.Kind == sdk.KeyPut {
			return true
		}
	}
	return false
}

// Blamed returns the put or the delete at a path that has made an sdk.OpKeys fail. It returns any other operation as it is,
// and also one that has failed without a path.
func Blamed(op *sdk.Op, path string) *sdk.Op {
	if op.Kind != sdk.OpKeys || path == "" {
		return op
	}
	for _, possible := range Possible(op) {
		if possible.Kind == sdk.OpPut && possible.Path == path {
			return &possible
		}
	}
	return &sdk.Op{Kind: sdk.OpDelete, Path: path}
}
