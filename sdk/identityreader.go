package sdk

import "context"

// IdentityReader is a Host whose feed and snapshots can show only what the ACLs let some identities read. A frontend uses
// it to pass changes on to a client. For a client without a login, pass an empty list. The reply to [OpAuth] has the
// identity that a user and a password prove.
type IdentityReader interface {
	// FollowAs works like [Host.Follow]. It gives a change if the identities could read the node then and, unless the
	// change is a delete, still can, and no change of its ACL has shut them out in between. They get the change of an ACL if
	// they could read the node before or after it: read that node again, because it may have appeared or vanished for them.
	// Set Following.RightsAfter to learn when roles or spaces hide or reveal nodes, and Following.WholeBelow to get no
	// transaction from which a later ACL has removed a change.
	//
	// A server does not know the ACL of every private change from before its last snapshot load. Such a change gives a
	// *CompactedError, so that nothing is missed silently.
	FollowAs(ctx context.Context, who []Identity, want Following) (Feed, error)

	// SnapshotAs works like [Snapshotter.Snapshot], and leaves out each node that the identities may not read, also the one
	// at path. Nodes below such a node are shown if their own ACLs allow that.
	//
	// A client's snapshot has a limited time. A frontend that reads for itself adds an identity of [SchemeFrontend], which
	// reveals no node: its snapshot then lasts while it reads.
	SnapshotAs(ctx context.Context, who []Identity, path string) (Snapshot, error)
}
