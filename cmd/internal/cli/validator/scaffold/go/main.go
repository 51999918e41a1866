// Greet is a validator that accepts only data that begins with a given word. README.md explains how to use it.
package greet

import (
	"bytes"
	"errors"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/guest"
)

// word is the beginning that data must have. The settings replace it.
var word = []byte("hello")

func init() {
	guest.Declare(sdk.Declaration{
		Name:           "greet",
		Version:        "0.1.0",
		Description:    "Accepts only data that begins with a given word.",
		Reads:          "none", // with old, it sees the nodes that a write changes; with tree, all nodes
		Kinds:          []string{"create", "set"},
		SettingsSchema: `{"type": "string", "description": "Lines such as: word hello"}`,
	})
	guest.Configure(configure)
	guest.ValidateEach(judge)
}

// configure reads the settings when the module starts. If it returns an error, the server refuses the rule.
func configure(settings []byte) error {
	for key, value := range guest.Lines(settings) {
		if key != "word" || value == "" {
			return errors.New("the settings must have lines such as: word hello")
		}
		word = []byte(value)
	}
	return nil
}

// judge returns the reason to refuse an operation, or nil to accept it.
func judge(op *sdk.WriteOp) error {
	switch op.Kind {
	case sdk.OpCreate, sdk.OpCreate2, sdk.OpCreateContainer, sdk.OpCreateTTL, sdk.OpSetData:
		if !bytes.HasPrefix(op.Data, word) {
			return guest.Reject(op.Path + ": must begin with " + string(word))
		}
	}
	return nil
}
