package admit

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// maxReads is how many nodes, and lists of children, the verdict of one rule on one write may rest on, maxPaths how
// long their paths may be together: they travel with the write.
const (
	maxReads = 64
	maxPaths = 64 << 10
)

var _ sdk.Tree = (*view)(nil)

// view is what one rule's module reads of the tree for one write, and the guards that this makes. Each read is of the
// newest state here; that all of them hold at once is what the guards are for. It ends with the call.
type view struct {
	nodes  Nodes
	guards []txn.Guard
	bytes  int   // of the guards' paths
	err    error // why the verdict does not count
}

// Get implements sdk.Tree. Of the stat it tells what a guard covers.
func (v *view) Get(path string) sdk.Node {
	node := v.nodes.Get(path)
	guard := txn.Guard{Kind: txn.GuardAbsent, Path: path}
	if node.Present {
		guard.Kind, guard.Zxid = txn.GuardNode, node.Stat.Mzxid
	}
	if !v.keep(guard) {
		return sdk.Node{}
	}
	node.Stat.Cversion, node.Stat.Aversion, node.Stat.NumChildren, node.Stat.Pzxid = 0, 0, 0, 0
	return node
}

// Children implements sdk.Tree.
func (v *view) Children(path string) []string {
	names, pzxid := v.nodes.Children(path)
	guard := txn.Guard{Kind: txn.GuardAbsent, Path: path}
	if names != nil {
		guard.Kind, guard.Zxid = txn.GuardChildren, pzxid
	}
	if !v.keep(guard) {
		return nil
	}
	return names
}

// keep remembers what was read; the same twice is one.
func (v *view) keep(guard txn.Guard) bool {
	switch {
	case slices.Contains(v.guards, guard):
		return true
	case len(v.guards) == maxReads || v.bytes+len(guard.Path) > maxPaths:
		v.err = fmt.Errorf("the module reads more than %d nodes, or more than %d bytes of their paths", maxReads, maxPaths)
		return false
	}
	v.bytes += len(guard.Path)
	v.guards = append(v.guards, guard)
	return true
}

// show gives the write what the rule lets its module see. at says where in op the operations of the write stand.
func (v *view) show(reads Reads, write *sdk.Write, op *sdk.Op, at []int) {
	if write.Multi {
		v.showMulti(write.Ops, op.Ops, at)
	} else if write.Ops[0].Old = new(sdk.Node); !op.Mode.Sequential() { // a sequential create meets no node
		*write.Ops[0].Old = v.Get(op.Path)
	}
	if reads == ReadsTree {
		write.Tree = v
	}
}

// showMulti gives each operation that is judged the node that it meets after the operations before it. It reads each node
// once, and goes through the multi once.
func (v *view) showMulti(judged []sdk.WriteOp, all []sdk.Op, at []int) {
	nodes := make(map[string]sdk.Node)
	for i := range judged {
		if _, read := nodes[judged[i].Path]; !read && !judged[i].Mode.Sequential() {
			if nodes[judged[i].Path] = v.Get(judged[i].Path); v.err != nil {
				return
			}
		}
	}
	old := make([]sdk.Node, len(judged))
	unknown := make(map[string]bool) // paths that a sequential create may have made
	for place, i := 0, 0; i < len(judged); place++ {
		op := &all[place]
		if place == at[i] {
			if judged[i].Old = &old[i]; !op.Mode.Sequential() {
				if old[i] = nodes[op.Path]; unknown[op.Path] {
					v.err = errors.New("a sequential create in this transaction may create the node that a later operation writes: use two transactions")
					return
				}
			}
			i++
		}
		if op.Mode.Sequential() {
			for _, read := range v.guards { // at most maxReads
				if mayMake(op.Path, read.Path) {
					unknown[read.Path] = true
				}
			}
		} else if node, read := nodes[op.Path]; read {
			nodes[op.Path] = after(node, op)
		}
	}
}

// mayMake reports whether a sequential create of one path can make the other. The counter has 10 to 19 digits.
func mayMake(sequential, path string) bool {
	digits, ok := strings.CutPrefix(path, sequential)
	return ok && len(digits) >= 10 && len(digits) <= 19 && strings.Trim(digits, "0123456789") == ""
}

// after is what an operation makes of the node it meets. One that fails fails the multi, and then nothing was met.
func after(node sdk.Node, op *sdk.Op) sdk.Node {
	switch kindNames[op.Kind] {
	case "create":
		return sdk.Node{Present: true, Data: op.Data, Stat: sdk.Stat{DataLength: int32(len(op.Data))}}
	case "delete":
		return sdk.Node{}
	case "set":
		node.Data, node.Stat.DataLength = op.Data, int32(len(op.Data))
		node.Stat.Version++
		node.Stat.Mzxid, node.Stat.Mtime = 0, 0
	}
	return node
}

// holds reports whether the nodes that a validator has read have not changed since.
func holds(nodes Nodes, guards []txn.Guard) bool {
	return !slices.ContainsFunc(guards, func(g txn.Guard) bool {
		node := nodes.Get(g.Path)
		return !g.Holds(&node.Stat, node.Present)
	})
}
