// Loop is a validator that never comes to a verdict. It shows what fuel is for: the write under its path is
// refused, because the module fails, and the node lives on.
package main

import (
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/guest"
)

func init() {
	guest.Declare(sdk.Declaration{Name: "loop", Version: "1.0.0", Description: "Never comes to a verdict.", Reads: "none"})
	guest.Validate(func(*sdk.Write) error {
		for {
		}
	})
}

func main() {}
