// Owner is the built-in validator owner as a WebAssembly module. See its README.
package main

import "github.com/grove-coordination/grove/sdk/validators"

func init() { validators.Serve(validators.Owner) }

func main() {}
