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
}

// changedCarrier is the wire form of a ChangedRequest. Release 0.7.0 takes it for a ReadinessRequest without rules, and
// answers null. It would log and count any unknown request as a failed change of the members.
type changedCarrier struct {
	*ChangedRequest `json:"changed"`
}

// Reshape returns the request in its wire form. Releases without a ReadinessRequest take that for a change of the members,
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
	Error string `json:"error,omitempty"`

	After int64         `json:"after"` // the point as a zxid
	Until int64         `json:"until"` // the last transaction that the reply covers
	Nodes []ChangedNode `json:"nodes"` // sorted by path

	ACLs      int  `json:"acls,omitempty"`      // the number of changes of ACLs, which Nodes leaves out
	Ephemeral bool `json:"ephemeral,omitempty"` // ephemeral nodes have changed too
}

// ChangedNode describes a node that was created, set or deleted.
type ChangedNode struct {
	Path  string `json:"path"`
	First int64  `json:"first"` // the zxid of its first change after the point

	Added   bool  `json:"added,omitempty"`   // it did not exist at the point
	Version int32 `json:"version,omitempty"` // of its data at the point
	Expired bool  `json:"expired,omitempty"` // the server has deleted it last, as with a lease, a time to live or a container
}
