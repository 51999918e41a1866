// Package leasetime keeps the time of the clients' leases from feature level 4 on. The leader's [Timer] renews them in
// memory and decides when they end. The [Asker] of each member brings it the requests of that member's sessions.
//
// A lease lasts for its time to live from the moment at which its client sent a renewal that succeeded. Four rules ensure
// it:
//
//   - The leader answers only if it has led after the request was sent (replica.Log.AskLeader). Any later leader begins
//     after that moment, and gives each lease its whole time.
//   - A decision enters the log in the term of its leader or never, and the next leader applies it before it renews
//     anything.
//   - Once the leader has decided to end a lease, or to note its end for the next leader, it no longer renews it in memory.
//     The renewal goes through the log, as below level 4, and clears the note.
//   - Apply ignores a decision about a lease that the log has renewed since.
//
// sdk.OpSetLeaseEnd notes in the tree how much time a lease has left. Each leader counts that time anew until it has noted
// the end, and the next renewal goes through the log.
//
// The package compares no clocks of different machines. It needs them to run at about the same rate.
//
// Locks are taken in this order: the state, then Timer.mu. [Asker.Run] is the only goroutine.
package leasetime
