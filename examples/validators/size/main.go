// Size is the built-in validator size as a WebAssembly module. See its README.
package main

import (
	"github.com/grove-coordination/grove/sdk/guest"
	"github.com/grove-coordination/grove/sdk/validators"
)

func init() {
	declaration, _ := validators.Declaration("size")
	guest.Declare(declaration)
	validators.Serve(validators.Size)
}

func main() {}
