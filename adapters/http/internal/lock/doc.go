// Package lock has locks that a lease holds, for callers without a session of their own. An election is such a lock.
//
// # Nodes
//
// A contender is a lease. It has one sequential node below the lock for each layout that Curator, kazoo and sdk/recipes use,
// because a recipe of Curator or kazoo ignores the other layouts. One transaction creates them, and its zxid is the token.
// The contender holds the lock when no node of any layout is before its own.
//
// # Repeated requests
//
// Several requests for one contender can run at once, at different members. They agree through one more node, the ticket,
// which has no number. A request queues only if there is no ticket. Each request writes the ticket before it waits, and
// again before it reports the lock as held. A request that fails removes the contender only if the ticket still names it,
// which proves that no other request has reported the lock. If it has taken the ticket over, an earlier request may still
// wait. So it first marks the ticket as leaving, and gives that request time to write it again.
//
// The package has no goroutines, and keeps nothing between requests.
package lock
