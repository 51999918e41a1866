package sdk

import "context"

// StreamKeeper is a Host that records which accounts have streams of their own. A frontend stores the changes that such a
// stream may read, also while no client of the account is connected. A plugin needs the grant streams.
type StreamKeeper interface {
	// AwaitStreams returns all streams, as soon as their Version is another than known; pass 0 at first.
	AwaitStreams(ctx context.Context, known uint64) (Streams, error)

	// StreamOf returns the stream of a login. With add, it first adds a stream that the login gets on demand.
	StreamOf(ctx context.Context, who []Identity, add bool) (LoginStream, error)
}

// Streams lists the streams of all accounts at one place in the log.
type Streams struct {
	Version uint64 // is never 0, and changes with List and Former
	Zxid    int64  // a stream with an ID up to this one has ended unless it is listed
	List    []Stream
	Former  []FormerSpace
}

// Stream describes one stream of an account.
type Stream struct {
	ID      int64 // the zxid at which it was added
	Account string
	Widened int64 // the last zxid at which a role or a path has added nodes, so that its readers need a snapshot
	Demoted int64 // the last zxid at which its account has lost the role admin; it may keep no earlier value

	// Reader has the identities for FollowAs, SnapshotAs and AwaitRights, which end with the stream. In their feed,
	// Change.Private marks only a change of an ACL that hides the node's earlier values from them.
	Reader []Identity
}

// FormerSpace is a space that was removed. No stream may keep its changes up to Zxid.
type FormerSpace struct {
	Path string
	Zxid int64
}

// LoginStream says which streams concern a login.
type LoginStream struct {
	ID       int64   // of its stream; 0 for none
	OnDemand bool    // it is a token with a limit, and gets its stream when it first needs one
	Visible  []int64 // its stream, and those that it manages

	// Only a Stream.Reader gets these.
	Paths []string // of its stream
	Lacks []string // the spaces in which the account has roles, and its stream no path; none for the stream of tokens
}
