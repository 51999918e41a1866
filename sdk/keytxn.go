package sdk

// Key is a value of a counted subtree with its key. Without Writes, the revision Modified has deleted it.
type Key struct {
	Key  string
	Data []byte // must not be modified
	Value
}

// KeyTxn is a transaction on keys. It runs the steps Then if all comparisons hold, and otherwise Else. A comparison sees no
// write of the transaction, also in a nested one; a step sees those before it. No branch may put a key twice, or put and
// delete it.
type KeyTxn struct {
	If         []KeyComparison
	Then, Else []KeyStep
}

// KeyField names a property of a key.
type KeyField uint8

// The properties of a key.
const (
	KeyName KeyField = iota // only for sorting
	KeyWrites
	KeyCreated
	KeyModified
	KeyData
	KeyLease // only for comparisons
)

// KeyRelation says how a property must compare with a value.
type KeyRelation uint8

// The relations.
const (
	KeyEqual KeyRelation = iota
	KeyGreater
	KeyLess
	KeyNotEqual
)

// KeyComparison holds if a property of every key in a span has a relation to Data or Number. If the span has no key, a
// comparison of the data fails, and the other properties count as 0.
type KeyComparison struct {
	Span     KeySpan
	Field    KeyField
	Relation KeyRelation
	Number   int64
	Data     []byte
}

// KeyStepKind says what a step does.
type KeyStepKind uint8

// The kinds of steps.
const (
	KeyGet KeyStepKind = iota
	KeyPut
	KeyDelete
	KeyNested
)

// KeyStep is one step of a transaction on keys. Which fields count depends on Kind.
type KeyStep struct {
	Kind KeyStepKind
	Span KeySpan // get, delete; put: only Start

	Data      []byte // put; nil is stored as empty data
	Lease     int64  // put: 0 for none
	KeepData  bool   // put: the key keeps its data
	KeepLease bool   // put: the key keeps its lease
	Previous  bool   // put, delete: the result has the keys as they were

	Query KeyQuery // get
	Txn   *KeyTxn  // nested
}

// KeyQuery selects among the keys of a span. The zero value selects all, in ascending order.
type KeyQuery struct {
	Revision   int64 // at which to read; 0 for that of the transaction
	Limit      int64 // of the keys in the result, after sorting; 0 for none
	SortBy     KeyField
	Descending bool
	NoData     bool
	CountOnly  bool

	// The bounds for the revisions of a key, both inclusive; 0 for none.
	MinCreated, MaxCreated, MinModified, MaxModified int64
}

// KeyResult is the outcome of a transaction on keys.
type KeyResult struct {
	Revision int64 // of the subtree after the transaction; 0 in a nested one
	Zxid     int64 // the last that the member had applied; 0 in a nested one
	Held     bool  // all comparisons held
	Steps    []KeyStepResult
}

// KeyStepResult is the outcome of a step of the branch that has run.
type KeyStepResult struct {
	Revision int64 // that the transaction has reached with this step
	Keys     []Key // get: the selected keys; put and delete with Previous: the keys as they were
	Count    int64 // get: all keys of the span, whatever the query selects; delete: the deleted keys
	More     bool  // get: the limit has left out keys
	Txn      *KeyResult
}
