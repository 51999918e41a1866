// Package footprint names the parts of the tree that a write changes, and that a validator reads. A verdict depends on a
// write only if the two have a key in common.
package footprint

import (
	"strings"

	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// Aspect is a part of a node.
type Aspect uint8

// The parts of a node that change independently.
const (
	Data     Aspect = iota // its existence and its data
	Children               // the names of its children
	ACL                    // its ACL, which also changes when it is created or deleted
	Numbered               // its sequential children, whose names are not known before they are created
	Below                  // the keys below it, of which many writers change different ones
	Anything               // with the path "": the write may change nodes that it does not name
)

// Key is one aspect of one node.
type Key struct {
	Path   string
	Aspect Aspect
}

// Pending tells a validator about the earlier writes that this member has not applied yet.
type Pending interface {
	// Changes reports whether an earlier write of the session may change a key.
	Changes(key Key) bool
	// Lags reports whether the member may lack a write that another member acknowledged before this write arrived. After
	// true, the member catches up before the session has the write judged again.
	Lags() bool
}

// Lags is [Pending.Lags]. It reports false for nil.
func Lags(pending Pending) bool { return pending != nil && pending.Lags() }

// Append appends the keys that a write may change. They share memory with the write.
func Append(keys []Key, op *sdk.Op) []Key {
	switch info := op.Kind.Info(); {
	case info.Request.Ops:
		for i := range op.Ops {
			keys = Append(keys, &op.Ops[i])
		}
	case info.Request.Keys:
		keys = appendWritten(append(keys, Key{Aspect: Anything}), op)
	case info.Compound, info.Modifies && !info.Request.Path:
		keys = append(keys, Key{Aspect: Anything})
	case info.Change == sdk.Changed:
		keys = append(keys, Key{op.Path, Data})
	case info.Change == sdk.ACLChanged:
		keys = append(keys, Key{op.Path, ACL})
	case info.Change == sdk.Created, info.Change == sdk.Deleted:
		keys = append(keys, Key{Parent(op.Path), Children})
		if op.Mode.Sequential() {
			return append(keys, Key{Parent(op.Path), Numbered})
		}
		keys = append(keys, Key{op.Path, Data}, Key{op.Path, ACL})
	}
	return keys
}

// A written key names only the upper nodes above it, or its footprint would grow with the square of its length. So the
// delete of a deeper range gets no turn of its own.
const (
	maxLevels     = 16
	maxLevelBytes = 1 << 10 // of their paths, without the root
)

// appendWritten appends the keys that a transaction on keys names in its writes, and the nodes above them.
func appendWritten(keys []Key, op *sdk.Op) []Key {
	for step := range op.Keys.Steps {
		if step.Kind == sdk.KeyPut || step.Kind == sdk.KeyDelete {
			keys = append(keys, ofSpan(op, step.Span))
			path, full := keys[len(keys)-1].Path, len(keys)+maxLevels
			for end := len(op.Path); end < min(len(path), len(op.Path)+maxLevelBytes) && len(keys) < full; end++ {
				if path[end] == '/' {
					keys = append(keys, Key{path[:end], Below})
				}
			}
		}
	}
	return keys
}

// Deciding returns the keys on which the writes of a transaction on keys depend.
func Deciding(op *sdk.Op) (keys []Key) {
	compared := func(t *sdk.KeyTxn) {
		for i := range t.If {
			keys = append(keys, ofSpan(op, t.If[i].Span))
		}
	}
	compared(op.Keys)
	for step := range op.Keys.Steps {
		if step.Kind == sdk.KeyNested {
			compared(step.Txn)
		} else if step.Kind == sdk.KeyDelete || step.KeepData || step.KeepLease {
			keys = append(keys, ofSpan(op, step.Span))
		}
	}
	return keys
}

func ofSpan(op *sdk.Op, span sdk.KeySpan) Key {
	if span.Single() {
		return Key{sdk.KeyRoot(op.Path).Path(span.Start), Data}
	}
	return Key{sdk.KeyRoot(op.Path).Parent(span.Prefix()), Below}
}

// OfGuard returns the key whose change breaks a guard. It shares memory with the guard.
func OfGuard(guard *txn.Guard) Key {
	if guard.Kind == txn.GuardChildren {
		return Key{guard.Path, Children}
	}
	return Key{guard.Path, Data}
}

// Clone returns a key with its own copy of the path.
func (k Key) Clone() Key { return Key{strings.Clone(k.Path), k.Aspect} }

// Parent returns the path of the parent. The path may end with a slash, as that of a sequential create can.
func Parent(path string) string {
	if at := strings.LastIndexByte(path, '/'); at > 0 {
		return path[:at]
	}
	return "/"
}
