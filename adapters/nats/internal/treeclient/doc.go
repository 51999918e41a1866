// Package treeclient gives the adapter its own sessions on the Grove tree, and a lock that is an ephemeral node.
//
// Package nats uses the lock to elect the one server that publishes, and package cluster to let one member at a time move
// its streams. Packages publisher, kv, service and cluster read or write nodes through a [Session]. The package knows
// nothing of NATS, and the host checks each operation against the adapter's grants.
//
// An [OwnHost] opens the sessions for the nodes below /grove/frontends/nats. They have an identity that no client can have,
// and the nodes have an ACL that lets clients only read them. [ReadLog] reads a part of the change log.
package treeclient
