// Package failover lets the consumers of a NATS cluster go on soon after one of its servers has stopped or failed.
//
// NATS elects new leaders by itself, but loses what was on its way, and the client libraries notice that only after 10 to
// 60 seconds. So every member runs [Watch], which listens to the requests of all clients and repairs what was lost:
//
//	lost                          repair                                                by the member that
//	pull requests                 end them with status 408, so that clients pull again  leads the consumer
//	acknowledgements              repeat them                                           leads the consumer
//	messages on their way         have them delivered again before ack_wait has passed  leads the consumer
//	an ordered consumer           create it again; its client then finds its own place  leads the NATS cluster
//	the request that creates one  repeat it                                             leads the NATS cluster
//
// No client is disconnected for this. [HandOver] spares the clients the election when a server stops in order.
//
// Nats-server has no supported way to start an election early: its timeouts are private, a step-down needs the leader, and
// the rescue of the meta group is refused while a server still remembers one.
//
// The goroutine of Watch owns all state. It never waits for an answer, because the server that owes it may be gone.
package failover
