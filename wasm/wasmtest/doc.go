// Package wasmtest, which is for Grove's own use, makes WebAssembly modules for tests: small ones that are written byte by
// byte, and real ones that the Go toolchain compiles.
//
// This package is importable only so that other parts of Grove can use it.
package wasmtest
