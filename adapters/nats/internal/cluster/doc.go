// Package cluster joins the embedded NATS servers of a Grove cluster into one NATS cluster, so that all members share one
// replicated stream.
//
// A [Member] starts this member's embedded server, standalone or in the NATS cluster, and tells package nats when to restart
// it. Package nats is the only caller. Package embedded runs the server itself, and package publisher fills the stream.
//
// A server goes through these steps:
//
//   - It runs standalone until enough members are ready. They agree in the tree on the founders of the NATS cluster
//     (form.go, registry.go). Without [Config.Form], it joins as soon as the Grove cluster has a second member.
//   - It restarts as a server of the NATS cluster. Its routes to the other servers lead through package relay, and so
//     through the ports between the members (routes.go).
//   - It moves the streams and durable consumers that it had as a standalone server into the NATS cluster (move.go,
//     restore.go, consumers.go).
//   - From then on the [Cluster] gives each stream a replica on every member (replicas.go), and removes the servers of
//     former members (peers.go). The last server that is left needs a second one to run (companion.go).
//   - It replaces its own copies if they are broken (repair.go), and lets clients replace the ordered consumers of a server
//     that is gone (absent.go).
//
// # Goroutines
//
// [Member.Watch] runs one goroutine, which forms the NATS cluster or watches the members, and in the NATS cluster two more,
// for the copies and the absent servers (upkeep.go). A fourth ends as soon as the tree names the founders.
// [Cluster.MaintainReplicas] runs one. The routes have one for each other member, one that accepts, and two for
// each connection. [Cluster.Close] ends those.
package cluster
