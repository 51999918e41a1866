// Package lease tells a server for how long it knows that a session is alive in the cluster.
//
// A client believes in its session, and in its locks, until its connection is closed or it has heard nothing for two thirds
// of the session timeout. The leader ends a session when it has heard nothing of it for the timeout and one tick. So:
//
//   - The [Renewer] reports the sessions that this server has heard from, and the leader confirms each report. That renews
//     their leases, counted from the moment at which the report was sent. No leader ends a session before its lease is over.
//   - The server takes a request only while more than two thirds of the timeout are left of the [Lease]. A reply then gives
//     the client no belief that outlasts the session, even if the server is paused right afterwards. Otherwise the request
//     waits for the next confirmation. That is one round trip in a healthy cluster, and only for a client that pings late.
//   - The renewer closes the connection of a session shortly before its lease is over, unless the client is merely silent.
//
// The package compares no clocks of different machines. It needs them to run at about the same rate.
//
// # Goroutines
//
// [Renewer.Run] has two: one reports, and one closes connections while the other waits for the leader. The renewer calls a
// [Session] without a lock.
package lease
