// Immutable is the built-in validator immutable as a WebAssembly module. See its README.
package main

import (
	"github.com/grove-coordination/grove/sdk/guest"
	"github.com/grove-coordination/grove/sdk/validators"
)

func init() {
	declaration, _ := validators.Declaration("immutable")
	guest.Declare(declaration)
	validators.Serve(validators.Immutable)
}

func main() {}
