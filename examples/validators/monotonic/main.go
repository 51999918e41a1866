// Monotonic is the built-in validator monotonic as a WebAssembly module. See its README.
package main

import "github.com/grove-coordination/grove/sdk/validators"

func init() { validators.Serve(validators.Monotonic) }

func main() {}
