// Package failover shortens the pause of a NATS cluster's consumers when one of its servers stops or fails. It uses only
// requests that JetStream offers to every operator, and says nothing to a client in JetStream's name.
//
// [HandOver] spares the clients the election when a server stops in order. [Watch] deletes the ordered consumers of a
// server that is gone, also the new ones that NATS gives it, for which their clients would otherwise wait.
// All else is left to JetStream and the client libraries: they repeat lost pull requests, and deliver lost messages
// again after ack_wait.
//
// Nats-server has no supported way to start an election early: its timeouts are private, a step-down needs the leader, and
// the rescue of the meta group is refused while a server still remembers one.
//
// The goroutine of Watch owns all state. It never waits for an answer, because the server that owes it may be gone.
package failover
