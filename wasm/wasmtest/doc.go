// Package wasmtest makes WebAssembly modules for tests: small ones that are written byte by byte, and real ones that the Go
// toolchain compiles.
//
// This package is meant for Grove's own use. Its released names keep working, but programs should use sdk/guest and "grove
// validator" instead.
package wasmtest
