// Monotonic is the built-in validator monotonic as a WebAssembly module. See its README.
package main

import (
	"github.com/grove-coordination/grove/sdk/guest"
	"github.com/grove-coordination/grove/sdk/validators"
)

func init() {
	declaration, _ := validators.Declaration("monotonic")
	guest.Declare(declaration)
	validators.Serve(validators.Monotonic)
}

func main() {}
