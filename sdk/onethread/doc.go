// Package onethread, which is for Grove's own use, runs the goroutines of a process on one thread for a while.
//
// This package is importable only so that programs for earlier releases keep working.
//
// Deprecated: Grove does not use this package. Call runtime.GOMAXPROCS instead.
package onethread
