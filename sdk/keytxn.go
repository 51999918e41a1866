package sdk

// OpKeys applies the transaction Keys to the keys of the counted subtree at Path; see [KeyRoot]. It needs feature level 4,
// and gets CodeUnimplemented below it. Result.Keys has the outcome, and Result.Path the node of a key whose write has
// failed.
//
// The cluster evaluates the comparisons when it applies the transaction, so no other write can make it fail. Validators and
// ACLs see the creates, sets and deletes of the steps that take effect. New parents are containers. It fails as a whole with
//
//   - CodeNoNode if Path is not the root of a counted subtree,
//   - CodeNoKey if a put keeps the data or the lease of a key that does not exist,
//   - CodeNoLease if a put names a lease that does not exist,
//   - CodeFuture if a get names a revision that the subtree has not reached,
//   - CodeTooLarge if the gets would return MaxKeyRepeats keys more than the subtree has,
//   - CodeBadArguments if the steps that run write a key twice.
//
// It fails with CodeNoAuth unless the session may read the whole span of each comparison, get and step with Previous, and
// its roles allow the whole span of each delete. Both branches count.
//
// A plugin needs the grants to follow, read and write the whole subtree. ZooKeeper's protocol does not carry the operation.
// A missing parent needs only the permission of its ACL.
//
// It leaves the result of a get with a Query.Revision empty. [Host.GetKeys] answers that.
const OpKeys OpKind = 1016

// The limits of a transaction on keys.
const (
	MaxKeyDepth   = 1024    // of nested transactions, with the outermost
	MaxKeyRepeats = 1 << 20 // see OpKeys
)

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

// Valid reports whether a transaction is not nil, has only known kinds of steps, and is not deeper than MaxKeyDepth.
func (t *KeyTxn) Valid() bool { return t.valid(MaxKeyDepth) }

func (t *KeyTxn) valid(depth int) bool {
	if t == nil || depth == 0 {
		return false
	}
	for _, branch := range [...][]KeyStep{t.Then, t.Else} {
		for i := range branch {
			if step := &branch[i]; step.Kind > KeyNested || step.Kind == KeyNested && !step.Txn.valid(depth-1) {
				return false
			}
		}
	}
	return true
}

// Steps yields the steps of both branches, each nested step before its own. A nil transaction has none.
func (t *KeyTxn) Steps(yield func(*KeyStep) bool) { t.walk(yield, MaxKeyDepth) }

func (t *KeyTxn) walk(yield func(*KeyStep) bool, depth int) bool {
	if t == nil || depth == 0 {
		return true
	}
	for _, branch := range [...][]KeyStep{t.Then, t.Else} {
		for i := range branch {
			if step := &branch[i]; !yield(step) || step.Kind == KeyNested && !step.Txn.walk(yield, depth-1) {
				return false
			}
		}
	}
	return true
}

// size returns the bytes of the keys and the data, and one for each comparison and step.
func (t *KeyTxn) size() (size int) {
	conditions := func(t *KeyTxn) {
		for i := 0; t != nil && i < len(t.If); i++ {
			size += 1 + len(t.If[i].Span.Start) + len(t.If[i].Span.End) + len(t.If[i].Data)
		}
	}
	conditions(t)
	for step := range t.Steps {
		size += 1 + len(step.Span.Start) + len(step.Span.End) + len(step.Data)
		conditions(step.Txn)
	}
	return size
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

// Size returns about how much memory a result keeps alive, in bytes. That is 0 for nil.
func (r *KeyResult) Size() (size int) {
	const stepBytes, keyBytes = 64, 72
	for i := 0; r != nil && i < len(r.Steps); i++ {
		size += stepBytes + r.Steps[i].Txn.Size()
		for j := range r.Steps[i].Keys {
			size += keyBytes + len(r.Steps[i].Keys[j].Key) + len(r.Steps[i].Keys[j].Data)
		}
	}
	return size
}

// KeyStepResult is the outcome of a step of the branch that has run.
type KeyStepResult struct {
	Revision int64 // that the transaction has reached with this step
	Keys     []Key // get: the selected keys; put and delete with Previous: the keys as they were
	Count    int64 // get: all keys of the span, whatever the query selects; delete: the deleted keys
	More     bool  // get: the limit has left out keys
	Txn      *KeyResult
}

// KeySpan is a range of keys. With an empty End it is the one key Start. With the End "\x00"
// it has all keys from Start on. Otherwise it has those from Start up to End, without End.
type KeySpan struct{ Start, End string }

const noEnd = "\x00"

// KeyPrefix returns the span of the keys that begin with a prefix.
func KeyPrefix(prefix string) KeySpan {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] < 0xff {
			return KeySpan{prefix, prefix[:i] + string([]byte{prefix[i] + 1})}
		}
	}
	return KeySpan{prefix, noEnd}
}

// Single reports whether the span names one key.
func (s KeySpan) Single() bool { return s.End == "" }

// Empty reports whether no key can lie in the span.
func (s KeySpan) Empty() bool { return !s.Has(s.Start) }

// Has reports whether a key lies in the span.
func (s KeySpan) Has(key string) bool {
	if s.Single() {
		return key == s.Start
	}
	return key >= s.Start && (s.End == noEnd || key < s.End)
}

// Prefix returns the longest text with which all keys of the span begin.
func (s KeySpan) Prefix() string {
	if s.Single() {
		return s.Start
	}
	if s.End == noEnd {
		return ""
	}
	n, last := 0, len(s.End)-1
	for n < len(s.Start) && n < last && s.Start[n] == s.End[n] {
		n++
	}
	if n == last && n < len(s.Start) && int(s.Start[n])+1 == int(s.End[n]) {
		n++
	}
	return s.Start[:n]
}
