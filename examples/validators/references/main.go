// References is the built-in validator references as a WebAssembly module. See its README.
package main

import "github.com/grove-coordination/grove/sdk/validators"

func init() { validators.Serve(validators.References) }

func main() {}
