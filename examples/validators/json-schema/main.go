// Json-schema is the built-in validator json-schema as a WebAssembly module. See its README.
package main

import (
	"github.com/grove-coordination/grove/sdk/validators"
	"github.com/grove-coordination/grove/sdk/validators/schema"
)

func init() { validators.Serve(schema.ByPath) }

func main() {}
