package sdk

// Message is what a session receives: the reply to one of its operations, or an event when Event is not nil.
//
// Data, children and whatever else a message refers to belong to the core and must not be changed; they stay
// valid for as long as the receiver holds them.
type Message struct {
	Cookie uint64 // of a reply: what Submit was given
	Kind   OpKind // of a reply: the operation that was asked
	Code   Code   // of a reply: its outcome; the result counts only with OK
	Zxid   int64  // of a write: its own; of a read: the last one applied; of an event: the one that caused it
	Result Result
	Event  *Event // shared by every session it goes to
}

// Result is the body of a reply. Which fields count depends on the kind of the operation.
type Result struct {
	Path     string     // create, create2: the name as made; sync: as asked
	Data     []byte     // getData: nil and empty are different values; reconfig: the members; sasl: the answer
	Stat     Stat       // exists, getData, setData, getChildren2, create2, getACL, setACL, reconfig
	ACL      []ACL      // getACL
	Children []string   // getChildren, getChildren2: names in ascending order; getEphemerals: paths, likewise
	Count    int32      // getAllChildrenNumber: nodes below
	Who      []Identity // whoAmI; auth: the digest identity that it has proved, with its hash
	Multi    []OpResult // multi, multiRead: one for each operation

	Attributes *Attributes   // getNode, and the operations on leases but revokeLease
	Keys       *KeyResult    // keys
	Details    *ChildDetails // listWithData

	Refusal *Refusal // a write that a validator refused, also a multi: why. It is set although the code is not OK

	Warnings []Warning // a write that has succeeded: what rules have to say about it
}

// OpResult is the outcome of one operation of a multi or a multiRead, in which each stands for itself. In a multi that
// failed every Kind is OpError: the operations before the failing one carry OK, it carries its code, those after it
// CodeRuntimeInconsistency.
type OpResult struct {
	Kind OpKind
	Code Code
	Path string
	Stat Stat

	Data     []byte   // multiRead, getData
	Children []string // multiRead, getChildren

	Details *ChildDetails // keeperMultiRead, listWithData
}

// EventKind is the type of a watch event (org.apache.zookeeper.Watcher.Event.EventType).
type EventKind int32

// The events that a server sends.
const (
	EventCreated         EventKind = 1
	EventDeleted         EventKind = 2
	EventDataChanged     EventKind = 3
	EventChildrenChanged EventKind = 4
)

// eventsLost is client.EventLost, which ZooKeeper does not have.
const eventsLost EventKind = -2

// String is the name ZooKeeper gives the event.
func (k EventKind) String() string {
	switch k {
	case EventCreated:
		return "NodeCreated"
	case EventDeleted:
		return "NodeDeleted"
	case EventDataChanged:
		return "NodeDataChanged"
	case EventChildrenChanged:
		return "NodeChildrenChanged"
	case eventsLost:
		return "EventsLost"
	}
	return "None"
}

// Event tells that something a session watched has happened. Zxid is that of the transaction that did it. It is -1 when
// a one-shot watch that is set again makes up for what its client missed: then only the state shows that there was
// something. What lasting watches missed is told with its own zxids.
type Event struct {
	Kind EventKind
	Path string
	Zxid int64
}

// Stat is what ZooKeeper tells of a znode, field for field (jute record org.apache.zookeeper.data.Stat).
// Times are milliseconds since the Unix epoch. Cversion counts creations and deletions of children.
type Stat struct {
	Czxid          int64
	Mzxid          int64
	Ctime          int64
	Mtime          int64
	Version        int32
	Cversion       int32
	Aversion       int32
	EphemeralOwner int64
	DataLength     int32
	NumChildren    int32
	Pzxid          int64
}

// RefusalPath is where a ZooKeeper client reads why its last write was refused, as the JSON of a [Refusal]. The server
// answers getData and exists for it, although the tree has no such node. It does so for every path with this ending, so
// a client with a chroot reads it too. The child with the xid of a recent write has the refusal of that write.
// NODE/grove/refusal/crc32-N has the last refusal of an operation on NODE whose data has the CRC-32 N, in decimal.
const RefusalPath = GroveRoot + "/refusal"

// Refusal tells a client which rule refused its write, and why. As an error it wraps its Code.
type Refusal struct {
	Validator string `json:"validator"` // the name of the rule; "" if the server itself refused a rule or a setting
	Reason    string `json:"reason"`
	Op        int    `json:"op"`   // the index of the refused operation in a multi, from 0; otherwise 0
	Path      string `json:"path"` // of that operation
	Code      Code   `json:"code"` // CodeBadArguments, CodeNoAuth, CodeQuotaExceeded or CodeInvalidACL

	// NoRole says that roles or the limit of a token have refused a read, whatever the ACL says.
	NoRole bool `json:"noRole,omitempty"`
}

// Error returns the name of the rule and the reason.
func (r *Refusal) Error() string {
	if r.Validator == "" {
		return "refused: " + r.Reason
	}
	return "refused by " + r.Validator + ": " + r.Reason
}

// Unwrap returns the code that ZooKeeper clients get.
func (r *Refusal) Unwrap() error { return r.Code }

// WarningsPath is where a ZooKeeper client reads the warnings about its last write, as a list of [Warning] in JSON. There is
// no such node if that write had none. Otherwise it works like [RefusalPath], also with an xid or a checksum.
const WarningsPath = GroveRoot + "/warnings"

// MaxWarnings is the most warnings that a client gets for one write.
const MaxWarnings = 16

// Warning tells a client what a rule has to say about a write that has succeeded.
type Warning struct {
	Validator string `json:"validator"` // the name of the rule
	Reason    string `json:"reason"`
	Op        int    `json:"op"`   // the index of the operation in a multi, from 0; otherwise 0
	Path      string `json:"path"` // of that operation
}

// String returns the name of the rule and the reason.
func (w Warning) String() string { return "warning of " + w.Validator + ": " + w.Reason }
