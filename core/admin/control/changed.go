package control

import (
	"math"

	"github.com/grove-coordination/grove/sdk"
)

// ChangedRequest asks which nodes of a subtree have changed after a point, according to the member's change log. The history
// cannot answer that, because it may have dropped all changes of a deleted node. The request changes nothing, and is not
// audited.
type ChangedRequest struct {
	Path  string `json:"path"`
	After int64  `json:"after,omitempty"` // the point as a zxid
	Time  int64  `json:"time,omitempty"`  // or in milliseconds since 1970
	Until int64  `json:"until,omitempty"` // the last transaction that counts; 0 for the latest

	// If Transactions is above 0, the reply lists so many of the subtree's last transactions instead of nodes.
	Transactions int `json:"transactions,omitempty"`
}

// changedCarrier is the wire form of a ChangedRequest. It shares its prefix with a ReadinessRequest.
type changedCarrier struct {
	*ChangedRequest `json:"changed"`
}

// Reshape returns the request in its wire form. ZooKeeper takes that for a change of the members,
// so it has a version that never matches.
func (r ChangedRequest) Reshape() sdk.Reshape {
	return sdk.Reshape{Members: readinessPrefix + string(encodeJSON(changedCarrier{&r})), Version: math.MaxInt64}
}

func (r ChangedRequest) describe() (operation, details string) {
	return opReconfig, "changed nodes below " + r.Path
}

// ChangedReply lists all nodes that a ChangedRequest asks for, or has an error. It leaves out ephemeral nodes, and nodes
// that were only there in between.
type ChangedReply struct {
	Error  string `json:"error,omitempty"`
	Denied bool   `json:"denied,omitempty"` // the error is a missing permission

	After int64         `json:"after"` // the point as a zxid; with Transactions, where the change log begins
	Until int64         `json:"until"` // the last transaction that the reply covers
	Nodes []ChangedNode `json:"nodes"` // sorted by path

	ACLs      int  `json:"acls,omitempty"`      // the number of changes of ACLs, which Nodes leaves out
	Ephemeral bool `json:"ephemeral,omitempty"` // ephemeral nodes have changed too

	Outside *OutsideChanges `json:"outside,omitempty"` // nil if there are none

	Transactions []ChangedTransaction `json:"transactions,omitempty"` // the oldest first
	More         bool                 `json:"more,omitempty"`         // the change log has earlier transactions of the subtree
	Hidden       bool                 `json:"hidden,omitempty"`       // Transactions lacks changes that the client may not read
}

// OutsideChanges describes what the transactions of a subtree have done to persistent nodes elsewhere. Without the Until of
// a request, it has only what may be the other half of a move: the deletes of transactions that have created nodes in the
// subtree.
type OutsideChanges struct {
	Changes []NodeChange `json:"changes"`           // the first changes that the client may read
	Omitted int          `json:"omitted,omitempty"` // the number of further readable changes
	Hidden  bool         `json:"hidden,omitempty"`  // there are changes that the client may not read

	// Root is the smallest subtree with all changes of a single transaction, if the client may search that subtree.
	Root string `json:"root,omitempty"`
}

// ChangedTransaction describes the changes of a transaction in a subtree, without those of ephemeral nodes.
type ChangedTransaction struct {
	Zxid    int64        `json:"zxid"`
	Time    int64        `json:"time"`
	Changes []NodeChange `json:"changes"`
	Omitted int          `json:"omitted,omitempty"` // the number of further changes

	Who []string `json:"who"` // the server leaves it empty, and the client takes it from the history

	sdk.Note
}

// NodeChange is an element of a ChangedTransaction.
type NodeChange struct {
	Kind string `json:"kind"`
	Path string `json:"path"`
}

// ChangedNode describes a node that was created, set or deleted.
type ChangedNode struct {
	Path  string `json:"path"`
	First int64  `json:"first"` // the zxid of its first change after the point

	Added   bool  `json:"added,omitempty"`   // it did not exist at the point
	Version int32 `json:"version,omitempty"` // of its data at the point
	Deleted bool  `json:"deleted,omitempty"` // its last change is a delete
	Expired bool  `json:"expired,omitempty"` // the server has deleted it last, as with a lease, a time to live or a container
}
