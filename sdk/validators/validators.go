// Package validators has the finished validators. The server runs them by name (grove validator install --builtin), and a
// module can run them beside checks of its own. The folders in examples/validators describe their settings.
//
// Each function that makes a validator takes the settings of the rule, or nil if the rule has none. Every validator takes
// time that is linear in the size of the write.
package validators

import (
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/guest"
)

// Validator checks writes with fixed settings. Many goroutines may use it at once.
type Validator struct {
	// Judge returns nil to accept a write, or a *sdk.Rejection.
	Judge func(write *sdk.Write) error
	// Reads is what the rule must show to Judge besides the write: none, old or tree.
	Reads string
	// Parents asks for the creates of the parent nodes of etcd's keys. See [guest.SeeParents].
	Parents bool
}

// Serve makes a WebAssembly module run the validator that build makes of the rule's settings. Call it from an init function.
// If the validator needs settings and the rule has none, the module refuses every write and says why.
func Serve(build func(settings []byte) (Validator, error)) {
	var current Validator
	var missing error
	configure := func(settings []byte) {
		current, missing = build(settings)
		if current.Parents {
			guest.SeeParents()
		}
	}
	configure(nil)
	guest.Configure(func(settings []byte) error {
		configure(append([]byte{}, settings...))
		return missing
	})
	guest.Validate(func(write *sdk.Write) error {
		if missing != nil {
			return missing
		}
		return current.Judge(write)
	})
}

// Each returns a Judge that looks at each operation alone. Check returns the reason to refuse an operation, or "".
func Each(check func(op *sdk.WriteOp) string) func(*sdk.Write) error {
	return func(write *sdk.Write) error {
		for i := range write.Ops {
			if reason := check(&write.Ops[i]); reason != "" {
				return &sdk.Rejection{Op: i, Code: sdk.CodeBadArguments, Reason: reason}
			}
		}
		return nil
	}
}

// HasData reports whether an operation writes data that a validator should check. A create without data does not, because
// clients create parents so. Neither does a set that leaves an empty node empty, if the rule shows the old node.
// The value of a key of etcd is data even if it is empty.
func HasData(op *sdk.WriteOp) bool {
	if op.Key {
		return op.Kind != sdk.OpDelete
	}
	return len(op.Data) > 0 || op.Kind == sdk.OpSetData && (op.Old == nil || !op.Old.Present || len(op.Old.Data) > 0)
}

// hasWord reports whether there are settings. They must consist of one word.
func hasWord(settings []byte, wanted string) (bool, error) {
	word := ""
	for key, value := range guest.Lines(settings) {
		word = strings.TrimSpace(word + " " + key + " " + value)
	}
	if settings != nil && word != wanted {
		return false, fmt.Errorf("%q is not the word %s", word, wanted)
	}
	return settings != nil, nil
}

func creates(op *sdk.WriteOp) bool { return op.Kind.Info().Change == sdk.Created }
