// Package treeclient gives the adapter its own sessions on the Grove tree, and a lock that is an ephemeral node.
//
// Package nats uses the lock to elect the one server that publishes, and package cluster to let one member at a time move
// its streams. Packages publisher, kv, service and cluster read or write nodes through a [Session]. The package knows
// nothing of NATS, and the host checks each operation against the adapter's grants.
package treeclient
