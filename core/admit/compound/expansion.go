package compound

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// maxCompared limits how often the paths that a write creates are compared with those of its later operations.
const maxCompared = 1 << 22

// expansion holds the plain operations that result from a write in one state.
type expansion struct {
	ops     []sdk.Op
	origins []int // for each of them, the index of its operation in the write
	guards  []txn.Guard
	refusal *sdk.Rejection // the write exceeds a limit
	fails   bool           // Apply refuses the write while the guards hold, so there is nothing to judge

	state    *fsm.State
	origin   int
	known    map[string]node // as the operations so far have left it
	created  []string
	numbered []numbered
	compared int
	budget   tree.Budget
	expires  []attachment
	grown    map[string]growth // nil unless the write has a tryRemove
}

// node is what an expansion needs to know of a node.
type node struct {
	exists bool
	acl    []sdk.ACL
	lease  int64

	created bool // by one of the operations
	emptied bool // a put has deleted its value, and no later operation has set one
}

// attachment is an existing node that the server may delete later because of a put, as when that attaches it to a lease.
type attachment struct {
	path   string
	origin int
	lease  int64 // marks the delete as one that comes later; 0 if the put itself deletes the value
}

// expand works out the plain operations of a write. The caller holds the state.
func expand(state *fsm.State, write *sdk.Op) *expansion {
	e := &expansion{state: state, known: make(map[string]node)}
	parts := write.Ops
	if write.Kind != sdk.OpMulti {
		parts = []sdk.Op{*write}
	}
	if slices.ContainsFunc(parts, isTryRemove) {
		e.grown = make(map[string]growth)
	}
	for i := 0; i < len(parts) && e.refusal == nil && !e.fails; i++ {
		switch e.origin = i; parts[i].Kind {
		case sdk.OpPut:
			e.put(&parts[i])
		case sdk.OpDeleteTree:
			if e.grown == nil || e.canLook(parts[i].Path) { // a tryRemove must know how many children are left
				e.deleteTree(parts[i].Path)
			}
		case sdk.OpCreateIfNotExists:
			e.createIfNotExists(parts[i])
		case sdk.OpTryRemove:
			e.tryRemove(parts[i])
		case sdk.OpRemoveRecursive:
			e.removeRecursive(&parts[i])
		default:
			e.add(parts[i])
		}
	}
	if e.finish(); e.fails {
		e.ops, e.origins = nil, nil
	}
	return e
}

// finish adds the deletes that may come later. The end of a lease asks no validator, so they judge those now. Lease and
// Parents tell the tree after the write that such a node may stay.
func (e *expansion) finish() {
	for _, a := range e.expires {
		if a.lease == 0 && !e.known[a.path].emptied {
			a.lease = sdk.KeepLease // the rules still judge the delete, but the node has a value after the write
		}
		if e.origin = a.origin; e.known[a.path].exists {
			e.add(sdk.Op{Kind: sdk.OpDelete, Path: a.path, Version: sdk.AnyVersion, Lease: a.lease, Parents: sdk.ModeContainer})
		}
	}
	e.state, e.known, e.grown = nil, nil, nil
}

// add appends a plain operation, and notes what it creates or deletes.
func (e *expansion) add(op sdk.Op) {
	e.ops, e.origins = append(e.ops, op), append(e.origins, e.origin)
	e.grow(&op)
	switch op.Kind.Info().Change {
	case sdk.Created:
		if op.Mode.Sequential() {
			e.numbered = append(e.numbered, e.number(op.Path))
		} else {
			e.known[op.Path] = node{exists: true, acl: op.ACL, created: true}
			e.created = append(e.created, op.Path)
		}
	case sdk.Changed:
		e.markEmptied(op.Path, false)
	case sdk.Deleted:
		e.known[op.Path] = node{}
	}
}

func (e *expansion) markEmptied(path string, emptied bool) {
	if n, known := e.known[path]; known {
		n.emptied = emptied
		e.known[path] = n
	}
}

// look returns a node as the operations so far have left it. It guards what it reads from the state.
func (e *expansion) look(path string) node {
	n, known := e.known[path]
	if known {
		return n
	}
	_, n.acl, _, n.exists = e.state.Tree.Get(path)
	guard := txn.Guard{Kind: txn.GuardAbsent, Path: path}
	if n.exists {
		guard.Kind, n.lease = txn.GuardPresent, e.state.Tree.Holder(path)
	}
	e.known[path], e.guards = n, append(e.guards, guard)
	return n
}

func (e *expansion) put(op *sdk.Op) {
	if !tree.ValidPut(op) {
		e.refusal = &sdk.Rejection{Op: e.origin, Code: sdk.CodeBadArguments}
		return
	}
	if !e.canLook(op.Path) {
		return
	}
	if !op.Mode.Sequential() && e.look(op.Path).exists {
		e.set(op)
		return
	}
	end, parent := strings.LastIndexByte(op.Path, '/'), node{}
	for missing, text := 0, 0; (missing <= sdk.MaxPutParents || e.budget.ForKeys) && text <= sdk.MaxTransactionPaths; missing++ {
		if parent = e.look(op.Path[:max(end, 1)]); parent.exists || end == 0 {
			break
		}
		text, end = text+end, strings.LastIndexByte(op.Path[:end], '/')
	}
	creates, ok := tree.PutCreates(op, end, parent.acl, &e.budget)
	if !ok {
		e.refusal = &sdk.Rejection{Op: e.origin, Code: sdk.CodeTooLarge}
		return
	}
	tree.OpenNewSpace(e.state.Tree, op, creates)
	if last := &creates[len(creates)-1]; op.Lease > 0 { // validators know a node that ends by itself as one with a time to live
		last.Lease = op.Lease
		if last.Kind, last.Mode = sdk.OpCreateTTL, sdk.ModeTTL; op.Mode.Sequential() {
			last.Mode = sdk.ModeTTLSequential
		}
	}
	for _, create := range creates {
		e.add(create)
	}
}

func (e *expansion) set(op *sdk.Op) {
	if op.Data == nil && tree.IsCounted(e.state.Tree, op.Path) { // it deletes the value, and the node stays only as a parent
		e.expires = append(e.expires, attachment{op.Path, e.origin, 0})
		e.markEmptied(op.Path, true)
		e.grow(&sdk.Op{Kind: sdk.OpSetData, Path: op.Path})
		return
	}
	e.add(sdk.Op{Kind: sdk.OpSetData, Path: op.Path, Data: op.Data, Version: sdk.AnyVersion, Lease: op.Lease})
	if op.Lease <= 0 {
		return
	}
	if e.known[op.Path].lease != op.Lease {
		e.expires = append(e.expires, attachment{op.Path, e.origin, op.Lease})
	} else if stat, exists := e.state.Tree.Stat(op.Path); exists { // a put that detaches the node changes its mzxid
		e.guards = append(e.guards, txn.Guard{Kind: txn.GuardNode, Path: op.Path, Zxid: stat.Mzxid})
	}
}

func (e *expansion) deleteTree(root string) {
	paths, code := e.state.Tree.Subtree(root, &e.budget)
	if e.compared += len(e.created); code == sdk.CodeTooLarge || e.compared > maxCompared {
		e.refusal = &sdk.Rejection{Op: e.origin, Code: sdk.CodeTooLarge}
		return
	}
	guard := txn.Guard{Kind: txn.GuardBelow, Path: root, Zxid: e.state.Zxid}
	if code == sdk.CodeNoNode {
		guard = txn.Guard{Kind: txn.GuardAbsent, Path: root}
	}
	e.guards = append(e.guards, guard)
	for _, path := range e.created {
		if sdk.Below(path, root) {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	for _, path := range slices.Backward(paths) {
		if n, known := e.known[path]; n.exists || !known {
			e.add(sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion})
		}
	}
}
