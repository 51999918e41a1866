package usage

import "strings"

// Resource names something that a client can make grow. The name has small letters, digits and underscores, and ends with
// _bytes if the amount is a size. A plugin may report resources of its own.
type Resource string

// InBytes reports whether the amounts of the resource are sizes.
func (r Resource) InBytes() bool { return strings.HasSuffix(string(r), "_bytes") }

// These are the resources of Grove. Each needs a row in the manual's limits.md, and a story in the test of all owners.
const (
	// of a space
	Nodes         Resource = "nodes"
	NodeBytes     Resource = "node_bytes"
	HistoryBytes  Resource = "history_bytes"
	StoredBytes   Resource = "stored_bytes"
	RevisionBytes Resource = "revision_bytes"

	// of a user, in the cluster
	Sessions   Resource = "sessions"
	Leases     Resource = "leases"
	LeaseBytes Resource = "lease_bytes"
	Tokens     Resource = "tokens"
	TokenBytes Resource = "token_bytes"
	Accounts   Resource = "accounts" // of a group of users, such as etcd/*
	Roles      Resource = "roles"    // of such a group, or of a space

	Subscriptions Resource = "subscriptions" // of a user, in the cluster

	// of a user, at one member, and a part of its Sessions
	ConnectedSessions Resource = "connected_sessions"

	// of a user, at one member
	MemoryBytes Resource = "memory_bytes"
	WatchBytes  Resource = "watch_bytes"
	Snapshots   Resource = "snapshots"

	// of a user, at one port
	HTTPWatches     Resource = "http_watches"
	HTTPLockWaits   Resource = "http_lock_waits"
	HTTPRequests    Resource = "http_requests"
	HTTPLogins      Resource = "http_logins"
	EtcdLogins      Resource = "etcd_logins"
	EtcdStreamBytes Resource = "etcd_stream_bytes"
	NATSLogins      Resource = "nats_logins"
	NATSFollows     Resource = "nats_follows"

	// of a user, in the cluster's NATS
	NATSStreams   Resource = "nats_streams"
	NATSConsumers Resource = "nats_consumers"

	// of a space or a user, at one member
	Denials Resource = "denials"
)
