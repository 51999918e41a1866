// Typed is the built-in validator typed as a WebAssembly module. See its README.
package main

import "github.com/grove-coordination/grove/sdk/validators"

func init() { validators.Serve(validators.Typed) }

func main() {}
