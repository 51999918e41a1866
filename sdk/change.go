package sdk

// ChangeKind says what a transaction did to one node.
type ChangeKind uint8

// The kinds of change.
const (
	Created ChangeKind = 1 + iota
	Changed
	Deleted
	ACLChanged
)

// String is the word used in subjects, logs and command lines: created, changed, deleted, acl.
func (k ChangeKind) String() string {
	switch k {
	case Created:
		return "created"
	case Changed:
		return "changed"
	case Deleted:
		return "deleted"
	case ACLChanged:
		return "acl"
	}
	return ""
}

// Change is what one transaction did to one node. Data is the new data of a created or changed node and must not
// be modified; Version is the data version after the change, for an ACL change the ACL version.
type Change struct {
	Kind    ChangeKind
	Path    string
	Data    []byte
	Version int32
	Private bool  // not everybody may read the data: the ACL gave no READ to world:anyone then, or after a later change
	InSpace bool  // the node belongs to a space, or did at the change: only its team may see even the path; implies Private
	Owner   int64 // the session of an ephemeral node, else 0

	// Previous has the data that a changed or deleted node had before. It is nil if that is unknown; see Following.Details.
	// Private applies to it too.
	Previous *Previous

	// Counted has the revisions of a value in a counted subtree, or of its root. It is nil for other nodes and for the change
	// of an ACL.
	Counted *Counted
}

// Previous holds the data that a change has replaced or deleted. It must not be modified.
type Previous struct {
	Data []byte // nil and empty are different values
}

// Writer says who wrote a transaction, as the history of a node does. It is empty if the server itself wrote, or if a
// session has ended. It must not be modified.
type Writer struct {
	Users   []string // each as scheme:id, without a password's hash: "digest:ann", "x509:CN=ben", "super"
	Address string   // the client's IP address; "" if its frontend gave none
}

// Transaction is one committed transaction as a follower of the feed sees it: its changes all happened at once,
// in the order given. Time is the leader's clock, milliseconds since the Unix epoch.
type Transaction struct {
	Zxid    int64
	Time    int64
	Session int64 // who wrote it, 0 for the server itself
	Changes []Change
	Writer  *Writer // nil if it is unknown; see Following.Details

	// Note is what the writer has said about the transaction, or nil. It must not be modified. Show it only with a change whose
	// data the reader may see.
	Note *Note
}
