// Typed is the built-in validator typed as a WebAssembly module. See its README.
package main

import (
	"github.com/grove-coordination/grove/sdk/guest"
	"github.com/grove-coordination/grove/sdk/validators"
)

func init() {
	declaration, _ := validators.Declaration("typed")
	guest.Declare(declaration)
	validators.Serve(validators.Typed)
}

func main() {}
