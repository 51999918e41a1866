// Owner is the built-in validator owner as a WebAssembly module. See its README.
package main

import (
	"github.com/grove-coordination/grove/sdk/guest"
	"github.com/grove-coordination/grove/sdk/validators"
)

func init() {
	declaration, _ := validators.Declaration("owner")
	guest.Declare(declaration)
	validators.Serve(validators.Owner)
}

func main() {}
