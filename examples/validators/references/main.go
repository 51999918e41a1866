// References is the built-in validator references as a WebAssembly module. See its README.
package main

import (
	"github.com/grove-coordination/grove/sdk/guest"
	"github.com/grove-coordination/grove/sdk/validators"
)

func init() {
	declaration, _ := validators.Declaration("references")
	guest.Declare(declaration)
	validators.Serve(validators.References)
}

func main() {}
