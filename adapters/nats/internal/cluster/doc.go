// Package cluster joins the embedded NATS servers of a Grove cluster into one NATS cluster, so that all members share one
// replicated stream.
//
// A [Member] starts this member's embedded server, standalone or in the NATS cluster, and tells package nats when to
// restart it. Package nats is the only caller. Package embedded runs the server itself, and package publisher fills the
// stream.
//
// A server goes through these steps:
//
//   - In a Grove cluster it starts with routes to the other servers, and with JetStream off. The routes lead through
//     package relay, and so through the ports between the members (routes.go). It rests until any member needs
//     JetStream (rest.go).
//   - The members tell each other how far they are (rollcall.go), and turn JetStream on together (found.go). The tree
//     stands in for those that have no routes (registry.go).
//   - One member makes the stream (provide.go). So a new cluster never has a second one. The stream rests until a client
//     uses it, and meanwhile one member publishes without it (direct.go).
//   - The server of a single member is standalone. When others come (form.go), it restarts with routes, and its member
//     moves its streams and consumers into the NATS cluster (move.go, snapshot.go, consumers.go). With [Config.Form], a
//     server also runs standalone if too few others can join it.
//   - From then on the [Cluster] gives each stream a replica on every member (replicas.go), and removes the servers of
//     former members (peers.go). The last server that is left needs a second one to run (companion.go).
//   - If a majority of the members lacks the data of the NATS cluster, it founds a new NATS cluster (generation.go).
//     If only a stream or a consumer lacks its quorum, a member replaces that alone (quorum.go).
//   - It replaces its own copies if they are broken (repair.go), and hands over before it stops or is removed (leave.go).
//     Package failover hands the consumers over.
//   - When JetStream has no consumers, the members agree to delete its data, and their servers rest again (stop.go).
//
// The streams of accounts move and are repaired in the same way (streamaccounts.go, moveaccounts.go, inspectors.go).
//
// A move never changes the settings of a consumer, so a program can declare its own at every start. If a member is absent
// while streams merge, NATS can later move its consumers back only under the deliver policies all, by_start_sequence and
// by_start_time. The others get a gap.
//
// # Goroutines
//
// [Member.Watch] runs one goroutine, which waits for other servers or watches
// the members, and in the NATS cluster more for the copies and the consumers (upkeep.go), and one that ends as soon as
// the tree names the founders.
// [Cluster.WithLease] runs one until it returns.
// [Cluster.MaintainReplicas] runs one. The routes have one for each other member, one that accepts, and two for
// each connection. [Cluster.Close] ends those.
package cluster
