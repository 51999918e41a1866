package validators

import "github.com/grove-coordination/grove/sdk"

// Immutable returns a validator that refuses to change or delete a node. The setting "deletable" allows deletes.
func Immutable(settings []byte) (Validator, error) {
	deletable, err := hasWord(settings, "deletable")
	return Validator{Reads: "none", Judge: Each(func(op *sdk.WriteOp) string {
		switch {
		case op.Kind == sdk.OpSetData:
			return op.Path + ": is made once and not changed"
		case op.Kind == sdk.OpDelete && !deletable:
			return op.Path + ": is made once and not deleted"
		}
		return ""
	})}, err
}
