// Package etcd is the frontend for etcd's clients. It serves etcd's v3 API by gRPC and as JSON, and keeps the keys as
// ordinary nodes of a counted subtree. The server runs it in its own process, with the rights of [Grant].
// cmd/grove/manual/etcd.md describes it for users, and DESIGN.md has the details.
//
// The frontend holds no keys. It reads them through [sdk.Host], and writes them with [sdk.OpKeys]. The revisions and
// the leases are part of the replicated state, so they are the same on every member and after every restart.
//
//   - internal/store has the root and the sessions, and internal/events follows the feed for watchers.
//   - internal/kv, internal/watch, internal/lease, internal/contest, internal/cluster and internal/maintenance
//     are the services. Package snapshot is the format of 'etcdctl snapshot save'; internal/metrics has etcd's series.
//   - internal/auth checks each call against the accounts, spaces and ACLs, and gives out tokens.
//   - internal/gateway offers them as JSON, and internal/port serves both protocols at one address.
//   - internal/client bounds the memory and the writes of each connection.
//   - internal/copier is the client that copies another etcd.
//
// A program can run this frontend beside an embedded core, or as a plugin with [Grant]. The services are internal.
//
// # Users
//
// etcd's users have no other roles and no name in ACLs. They cannot log in at NATS or a plugin, nor at ZooKeeper's and
// HTTP's ports if the server requires a login. Their ranges allow nothing on a whole subtree, such as its deletion.
// Unlike in etcd, 'user passwd' also gives a password to a user that was added without one.
//
// # Goroutines
//
// Frontend.Serve starts one that follows the feed, one that polls the server's status, one that announces the member, and
// those of the port, the guard and contest.Sweeper. They end before it returns. If the root is deleted, Serve closes all
// connections and starts over, and the clients resume their watches.
package etcd
