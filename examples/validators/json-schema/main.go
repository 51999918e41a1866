// Json-schema is the built-in validator json-schema as a WebAssembly module. See its README.
package main

import (
	"github.com/grove-coordination/grove/sdk/guest"
	"github.com/grove-coordination/grove/sdk/validators"
	"github.com/grove-coordination/grove/sdk/validators/schema"
)

func init() {
	declaration, _ := validators.Declaration("json-schema")
	guest.Declare(declaration)
	validators.Serve(schema.ByPath)
}

func main() {}
