//go:build sizes

// Command run starts the measurements of package sizes. The build tag keeps it out of `go install ./cmd/...`.
package main

import "github.com/grove-coordination/grove/cmd/internal/checks/sizes"

func main() { sizes.Main() }
