// Package onethread runs the goroutines of a process on one thread for a while.
//
// Deprecated: Grove does not use this package. Call runtime.GOMAXPROCS instead.
package onethread
