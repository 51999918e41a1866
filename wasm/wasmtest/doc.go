// Package wasmtest makes WebAssembly modules for tests: small ones that are written byte by
// byte, and real ones that the Go toolchain compiles.
package wasmtest
