// Naming is the built-in validator naming as a WebAssembly module. See its README.
package main

import (
	"github.com/grove-coordination/grove/sdk/guest"
	"github.com/grove-coordination/grove/sdk/validators"
)

func init() {
	declaration, _ := validators.Declaration("naming")
	guest.Declare(declaration)
	validators.Serve(validators.Naming)
}

func main() {}
