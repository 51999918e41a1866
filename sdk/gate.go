package sdk

import "context"

// Client is one client at the gate. Many goroutines may use it at once.
type Client interface {
	// Hold returns a new, empty hold.
	Hold() Hold
	// MaxWrite returns the largest [Op.Size] of a write, or 0 if there is no limit.
	MaxWrite() int
	// RefuseLarge records that the frontend has left a request unread because of its length, and returns the rejection that
	// the gate gives to a write that is too large. Op needs only its kind and path. If the first identity is of
	// SchemeFrontend, it names the plugin that claims the others.
	RefuseLarge(who []Identity, op *Op) *Rejection
	// Close frees all holds.
	Close()
}

// Hold is memory that counts against the budget of one client. One goroutine uses it at a time.
type Hold interface {
	// Set states the use and the size of the memory from now on; 0 frees it. Before a hold grows beyond 64 KiB, Set waits
	// until the budget has room. The error is that of ctx, or wraps ErrOverwhelmed; the hold is unchanged then.
	Set(ctx context.Context, use MemoryUse, bytes int) error
	// Note is Set for memory that is allocated already. It neither waits nor fails.
	Note(use MemoryUse, bytes int)
}

// MemoryUse says why a server holds memory for a client.
type MemoryUse uint8

// The uses of memory. The client decides how long the server holds a request or a reply, so it can be disconnected for
// them.
const (
	ForRequest MemoryUse = iota // a request that has partly arrived
	ForWork                     // a request on which the server works
	ForReply                    // replies and events that the client has not read
	ForState                    // watches and identities
)

// String returns the word for the use in metrics.
func (u MemoryUse) String() string { return [...]string{"request", "work", "reply", "state"}[u] }

// ReasonTooLarge begins the reason with which the gate refuses a write for its size.
const ReasonTooLarge = "the request is too large"

// ReasonQuota begins the reason with which the quota of a subtree refuses a write, unless the space there has a quota too.
const ReasonQuota = "quota exceeded: the subtree"

// MaxIdentity is the length of the longest identity that a client can have, in bytes.
const MaxIdentity = 4 << 10

// Size returns the bytes of the paths, keys, data and ACL names of an operation and its parts.
func (op *Op) Size() int {
	size := len(op.Path) + len(op.Data)
	if op.Keys != nil {
		size += op.Keys.size()
	}
	for i := range op.ACL {
		size += len(op.ACL[i].Identity.Scheme) + len(op.ACL[i].Identity.ID)
	}
	for i := range op.Ops {
		size += op.Ops[i].Size()
	}
	return size
}

// unlimited is the client of an UnimplementedHost, and its hold.
type unlimited struct{}

func (unlimited) Hold() Hold                                { return unlimited{} }
func (unlimited) Set(context.Context, MemoryUse, int) error { return nil }
func (unlimited) Note(MemoryUse, int)                       {}
func (unlimited) MaxWrite() int                             { return 0 }
func (unlimited) Close()                                    {}

func (unlimited) RefuseLarge([]Identity, *Op) *Rejection {
	return &Rejection{Op: -1, Code: CodeBadArguments, Reason: ReasonTooLarge}
}
