// Package simnet is a network in memory for tests that run several nodes in one process, inside testing/synctest:
// connections can be slow, stall in one or both directions, break, and lead to the wrong node. Only tests import it.
//
// Each connection has two goroutines, which end when either side closes it; Network.Wait waits for all of them.
package simnet
