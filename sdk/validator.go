package sdk

import "context"

// Validator says yes or no to writes. Validate may be called by many goroutines at once.
type Validator interface {
	// Name is the name of its rule.
	Name() string
	// Validate admits the write with nil and refuses it with a *Rejection. Any other error means that the validator
	// itself failed; what happens then is the rule's choice. It must not keep anything of the write.
	Validate(ctx context.Context, write Write) error
}

// Write is one write as a validator sees it: a single operation, or all operations of a multi together.
type Write struct {
	Session    int64
	Time       int64 // the accepting node's clock, milliseconds since the Unix epoch
	Identities []Identity
	Multi      bool
	Ops        []WriteOp
	Tree       Tree // nil unless the rule says that its module reads the tree
	After      Tree // the tree as the whole write would leave it, with the same promises; nil if Tree is nil. See guest.After

	// Filling is set when a rule with defaults asks its validator for them, before any validator judges. Then only the calls of
	// Fill count. The validator is asked again for its verdict.
	Filling  bool
	Listener WriteListener // gets the calls of Warn and Fill; may be nil
}

// WriteListener gets what a validator says of a write besides its verdict. See [Write.Warn] and [Write.Fill].
type WriteListener interface {
	Warn(op int, reason string)
	Fill(op int, data []byte)
}

// Warn tells the client something about Ops[op], if the write succeeds. It does nothing without a listener.
func (w Write) Warn(op int, reason string) {
	if w.Listener != nil && !w.Filling && op >= 0 && op < len(w.Ops) {
		w.Listener.Warn(op, reason)
	}
}

// Fill replaces the data of Ops[op], which is a create or a set. The listener keeps data. Fill does nothing unless Filling
// is set.
func (w Write) Fill(op int, data []byte) {
	if w.Listener != nil && w.Filling && op >= 0 && op < len(w.Ops) {
		w.Listener.Fill(op, data)
	}
}

// Tree is what a validator may read beside the write: the tree as it is before it. It is good until Validate returns.
// When the write is applied, all that was read is still so, or else the write is judged again. The number of nodes
// that one call may read is bounded; a call that reads more has failed, whatever it says.
type Tree interface {
	// Get is the node at path, whoever may see it.
	Get(path string) Node
	// Children are the names below a node in ascending order; none for one that is not there.
	Children(path string) []string
}

// Node is a node as a validator sees it. Of its Stat only what changes with the data is told: czxid, mzxid, ctime,
// mtime, version, owner and length.
type Node struct {
	Present bool // false: there is no such node, and the rest is zero
	Stat    Stat
	Data    []byte
}

// WriteOp is one operation of a write. A sequential create shows the name without its number.
type WriteOp struct {
	Kind    OpKind
	Mode    CreateMode
	Version int32 // expected, AnyVersion for none
	Path    string
	Data    []byte
	ACL     []ACL

	// Old is the node at Path as this operation meets it, the operations before it in a multi included; their times and
	// zxids are zero. Nil unless the rule says that its module reads it. A sequential create meets none.
	Old *Node

	// Params is the node with the rule's parameters for this operation, as the write would leave it, and ParamsPath its path.
	// Nil unless the rule has the key params. Operations with the same parameters share the node. A module calls guest.Params.
	Params     *Node
	ParamsPath string

	// Key reports that the operation creates, sets or deletes a key of etcd, so that empty data is a value too. It is false
	// under an outdated rule, and for the key NAME/LEASE of a lock or an election. It is also true for the empty
	// file of an import: see OpCheckBelow.
	Key bool
}

// UnknownNumber begins what stands for the number of a sequential node that the write creates, in the names of
// [Write.After]. No real name has this character.
const UnknownNumber = "\uFFFD"

// Rejection is a validator's no.
type Rejection struct {
	Op     int  // which operation of the write
	Code   Code // what ZooKeeper clients get: CodeBadArguments or CodeNoAuth
	Reason string

	Validator string // the name of the rule; the server sets it
	Private   bool   // the reason may quote data, although no rule gave it, so no log gets it; the server sets it
	Path      string // of an OpKeys: the path of the refused key; the server sets it
}

// Error is the reason.
func (r *Rejection) Error() string { return "refused: " + r.Reason }

// Module is a validator's program and what it may use. Zero limits mean the engine's defaults.
type Module struct {
	Name     string // of the rule
	Code     []byte
	Settings []byte // handed to the module once, nil for none
	Fuel     uint64 // of one call
	Memory   uint64 // bytes of one instance
	ReadFuel uint64 // the most that the nodes read add to the default fuel of a call
}

// Declaration is what a module says about itself. A rule gives the module what it declares, and a server refuses a rule that
// gives it less.
type Declaration struct {
	Name        string `json:"name"`
	Version     string `json:"version"`
	Description string `json:"description,omitempty"` // one line

	// Reads is what the module needs besides the write: none, old (the nodes that the write changes) or tree (any node).
	Reads string `json:"reads"`
	// Kinds are the writes that the module checks: create, set, delete and acl. Without kinds, the rule chooses them.
	Kinds []string `json:"kinds,omitempty"`
	// SettingsSchema is a JSON Schema for the rule's settings. They must be JSON, unless the schema has the type string.
	SettingsSchema string `json:"settings_schema,omitempty"`
}

// Engine makes validators of modules. Load refuses, with the reason in one line, a module that does not compile,
// lacks the interface, imports what it must not or does not take its settings. The validator holds resources until
// it is closed (it is an io.Closer); closing waits for calls under way.
type Engine interface {
	Load(ctx context.Context, module Module) (Validator, error)
}

// ClusterDenials holds the denials of all members of a cluster.
type ClusterDenials struct {
	Denials []Denial          `json:"denials"`           // the newest last
	Missing map[string]string `json:"missing,omitempty"` // for each member whose denials are missing, the cause
}

// Denial is one refused write, kept for people to read.
type Denial struct {
	Time      int64      `json:"time"` // milliseconds since the Unix epoch
	Validator string     `json:"validator"`
	Path      string     `json:"path"`
	Op        string     `json:"op"`
	Session   int64      `json:"session"`
	Who       []Identity `json:"who"`
	Reason    string     `json:"reason"`
	Member    string     `json:"member,omitempty"`   // the server that judged the write, in a list for the whole cluster
	Frontend  string     `json:"frontend,omitempty"` // the plugin through which the write came; "" for a built-in frontend
	Trace     string     `json:"trace,omitempty"`    // the log lines and the panic of a failed module, for those who manage the rule
}

// DenialCounts says whose writes the rules in audit mode would have refused, on all members of a cluster.
type DenialCounts struct {
	Counts []DenialCount `json:"counts"` // sorted by rule and writer

	// The counts are incomplete unless both maps are empty.
	Missing  map[string]string `json:"missing,omitempty"`  // for each member whose counts are missing, the cause
	Overflow map[string]int64  `json:"overflow,omitempty"` // for each rule, the number of writes whose writers found no room
}

// DenialCount counts the writes of one writer that a rule would have refused at one path for one reason.
type DenialCount struct {
	Validator string     `json:"validator"`
	Who       []Identity `json:"who"`
	Frontend  string     `json:"frontend,omitempty"`
	Path      string     `json:"path"`
	Reason    string     `json:"reason"`
	Others    bool       `json:"others,omitempty"` // the count includes other paths and reasons of the writer

	Count int64 `json:"count"`
	First int64 `json:"first"` // milliseconds since the Unix epoch
	Last  int64 `json:"last"`
}
