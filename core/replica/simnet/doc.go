// Package simnet is a network in memory for tests that run several nodes in one process,
// inside testing/synctest: connections can be slow, stall in one or both directions, break, and lead to the wrong node.
// Only tests import it.
//
// A connection ends when either side has closed it and its data has arrived; Network.Wait waits for all of them.
package simnet
