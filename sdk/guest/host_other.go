//go:build !wasip1

package guest

import "github.com/grove-coordination/grove/sdk"

func log(string) {}

// tree is never asked here: a test gives its writes a tree of its own.
var tree sdk.Tree

// listener is nil: a test gives its writes one of its own.
var listener sdk.WriteListener

func params(write *sdk.Write, op int) *sdk.Node { return write.Ops[op].Params }
func after(write *sdk.Write) sdk.Tree           { return write.After }
