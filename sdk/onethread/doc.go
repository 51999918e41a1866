// Package onethread runs the goroutines of a process on one thread for a while.
//
// This package is meant for Grove's own use. Its released names keep working, but programs should use runtime.GOMAXPROCS
// instead.
//
// Deprecated: Grove does not use this package. Call runtime.GOMAXPROCS instead.
package onethread
