package admit

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/core/admit/footprint"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// The guards travel with the write. These limit the nodes and lists of children that the rules read for one write, and the
// bytes of their paths. The nodes that the write changes do not count.
const (
	maxReads = 10_000
	maxPaths = 1 << 20
)

// errEarly means that a rule needs what a pending write of the session changes.
var errEarly = errors.New("an earlier write of the session is not applied yet")

// guardSet collects what the rules have read for one write.
type guardSet struct {
	list  []txn.Guard
	index map[txn.Guard]bool // nil while the list is short
	reads int                // guards that count towards the limits
	bytes int                // of their paths
}

// shortList is the number of guards up to which a search is faster than an index.
const shortList = 8

// add reports whether the guard is new.
func (s *guardSet) add(guard txn.Guard) bool {
	if s.index[guard] || s.index == nil && slices.Contains(s.list, guard) {
		return false
	}
	s.list = append(s.list, guard)
	switch {
	case s.index != nil:
		s.index[guard] = true
	case len(s.list) > shortList:
		s.index = make(map[txn.Guard]bool)
		for _, each := range s.list {
			s.index[each] = true
		}
	}
	return true
}

var _ sdk.Tree = (*view)(nil)

// view is what one rule's module reads of the tree for one write, and the guards that this makes. Each read is of the
// newest state here; that all of them hold at once is what the guards are for. It ends with the call.
type view struct {
	nodes   Cluster
	sight   *sight
	pending footprint.Pending // nil: none
	guards  *guardSet
	private [][]sdk.ACL // of the nodes that it has shown and that not everybody may read
	shown   []string    // the paths of all that it has shown
	err     error       // errEarly, or a *sdk.Rejection: why the module's verdict does not count

	keys    KeyNodes // nil: the rule sees etcd's keys as plain nodes
	deletes bool     // the write may delete a key
}

// Get implements sdk.Tree. Of the stat it tells what a guard covers.
func (v *view) Get(path string) sdk.Node { return v.asKey(path, v.get(path, true)) }

func (v *view) get(path string, counts bool) sdk.Node {
	if v.waits(path, footprint.Data) || v.waits(path, footprint.ACL) || numbered(path) && v.waits(footprint.Parent(path), footprint.Numbered) {
		return sdk.Node{}
	}
	node, acl := v.nodes.GetWithACL(path)
	if !v.keep(nodeGuard(path, &node), acl, counts) {
		return sdk.Node{}
	}
	node.Stat.Cversion, node.Stat.Aversion, node.Stat.NumChildren, node.Stat.Pzxid = 0, 0, 0, 0
	return node
}

// Children implements sdk.Tree.
func (v *view) Children(path string) []string { return v.withKeys(path, v.children(path), nil) }

func (v *view) children(path string) []string {
	if v.waits(path, footprint.Children) || v.waits(path, footprint.ACL) {
		return nil
	}
	names, pzxid := v.nodes.Children(path)
	_, acl := v.nodes.GetWithACL(path)
	if !v.keep(childrenGuard(path, names, pzxid), acl, true) {
		return nil
	}
	return names
}

func nodeGuard(path string, node *sdk.Node) txn.Guard {
	if !node.Present {
		return txn.Guard{Kind: txn.GuardAbsent, Path: path}
	}
	return txn.Guard{Kind: txn.GuardNode, Path: path, Zxid: node.Stat.Mzxid}
}

func childrenGuard(path string, names []string, pzxid int64) txn.Guard {
	if names == nil {
		return txn.Guard{Kind: txn.GuardAbsent, Path: path}
	}
	return txn.Guard{Kind: txn.GuardChildren, Path: path, Zxid: pzxid}
}

// waits reports whether the view has ended. It ends it if a pending write changes what the module asks for.
func (v *view) waits(path string, aspect footprint.Aspect) bool {
	if v.err == nil && v.pending != nil && v.pending.Changes(footprint.Key{Path: path, Aspect: aspect}) {
		v.err = errEarly
	}
	return v.err != nil
}

// keep remembers a read, and reports whether the module may have its result.
func (v *view) keep(guard txn.Guard, acl []sdk.ACL, counts bool) bool {
	v.guard(guard, counts)
	return v.err == nil && v.reveal(guard.Path, acl)
}

// guard adds a guard, and ends the view if that exceeds the limits.
func (v *view) guard(guard txn.Guard, counts bool) {
	if v.guards.add(guard) && counts {
		v.guards.reads++
		v.guards.bytes += len(guard.Path)
	}
	if counts && (v.guards.reads > maxReads || v.guards.bytes > maxPaths) {
		v.err = refusal("the rule reads more than %d nodes for this write, or more than %d bytes of their paths", maxReads, maxPaths)
	}
}

// reveal reports whether the module may see a node with this ACL, and remembers that it has.
func (v *view) reveal(path string, acl []sdk.ACL) bool {
	switch {
	case !v.sight.allows(path, acl):
		v.err = v.sight.refusal(path)
	case mayRead(nil, acl):
	case v.sight == nil:
		v.private = append(v.private, acl)
	default:
		v.private = append(v.private, effectiveACL(v.sight.roles, acl, path))
	}
	if v.err == nil && !slices.Contains(v.shown[max(len(v.shown)-shortList, 0):], path) {
		v.shown = append(v.shown, path)
	}
	return v.err == nil
}

// refusal returns a rejection by the server. It is no failure of the module, so on_error does not apply.
func refusal(format string, args ...any) *sdk.Rejection {
	return &sdk.Rejection{Code: sdk.CodeBadArguments, Reason: fmt.Sprintf(format, args...)}
}

func unreadable(path string) *sdk.Rejection {
	return refusal("%s: the rule cannot check this, because its author may not read the node: install it with a login that may", excerpt(path))
}

// showOld gives the operations of the write the nodes that they meet. at says where in op they stand.
func (v *view) showOld(write *sdk.Write, op *sdk.Op, at []int) {
	if write.Multi {
		v.showMulti(write.Ops, op.Ops, at)
	} else if write.Ops[0].Old = new(sdk.Node); !op.Mode.Sequential() { // a sequential create meets no node
		*write.Ops[0].Old = v.get(op.Path, false)
	}
	for i := range write.Ops {
		if old := write.Ops[i].Old; old != nil {
			*old = v.asKey(write.Ops[i].Path, *old)
		}
	}
}

// showTree lets the validator read the tree before and after the write.
func (v *view) showTree(write *sdk.Write, op *sdk.Op) {
	v.deletes = mayDeleteKey(*op)
	write.Tree, write.After = v, &afterView{before: v, write: op, who: write.Identities}
}

// showMulti gives each operation that is judged the node that it meets after the operations before it. It reads each node
// once, and goes through the multi once.
func (v *view) showMulti(judged []sdk.WriteOp, all []sdk.Op, at []int) {
	nodes := make(map[string]sdk.Node)
	for i := range judged {
		if _, read := nodes[judged[i].Path]; !read && !judged[i].Mode.Sequential() {
			if nodes[judged[i].Path] = v.get(judged[i].Path, false); v.err != nil {
				v.blame(i)
				return
			}
		}
	}
	old := make([]sdk.Node, len(judged))
	prefixes := make(map[string]bool) // of the sequential creates so far
	for place, i := 0, 0; i < len(judged); place++ {
		op := &all[place]
		if place == at[i] {
			if judged[i].Old = &old[i]; !op.Mode.Sequential() {
				if old[i] = nodes[op.Path]; mayBeMade(op.Path, prefixes) {
					v.err = refusal("a sequential create in this transaction may create the node that a later operation writes: use two transactions")
					v.blame(i)
					return
				}
			}
			i++
		}
		if op.Mode.Sequential() {
			prefixes[op.Path] = true
		} else if node, read := nodes[op.Path]; read {
			nodes[op.Path] = after(node, op)
		}
	}
}

// blame names the operation at which the view has ended.
func (v *view) blame(op int) {
	if rejection, ok := errors.AsType[*sdk.Rejection](v.err); ok {
		rejection.Op = op
	}
}

// The counter of a sequential node has so many digits.
const minDigits, maxDigits = 10, 19

// numbered reports whether a path ends as that of a sequential node does.
func numbered(path string) bool {
	return len(path)-len(strings.TrimRight(path, "0123456789")) >= minDigits
}

// mayBeMade reports whether a sequential create with one of these paths can make the node.
func mayBeMade(path string, prefixes map[string]bool) bool {
	digits := len(path) - len(strings.TrimRight(path, "0123456789"))
	for n := minDigits; n <= min(digits, maxDigits); n++ {
		if prefixes[path[:len(path)-n]] {
			return true
		}
	}
	return false
}

// after is what an operation makes of the node it meets. One that fails fails the multi, and then nothing was met.
func after(node sdk.Node, op *sdk.Op) sdk.Node {
	switch op.Kind.Info().Change {
	case sdk.Created:
		return sdk.Node{Present: true, Data: op.Data, Stat: sdk.Stat{DataLength: int32(len(op.Data))}}
	case sdk.Deleted:
		return sdk.Node{}
	case sdk.Changed:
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

var _ sdk.Tree = (*afterView)(nil)

// afterView is the tree as a write would leave it. It reads the nodes through a view, so they become guards, and applies all
// operations of the write to them, also those that the rule does not match. It ends with the call.
type afterView struct {
	before *view
	write  *sdk.Op
	who    []sdk.Identity

	// The first read makes these.
	ops      map[string][]*sdk.Op       // of each written node, in their order
	children map[string]map[string]bool // by parent and name: whether a created or deleted node exists in the end
	prefixes map[string]bool            // of the sequential creates
	numbered map[string][]string        // by parent: the written paths that an earlier sequential create may make
	unnamed  map[string][]string        // by parent: the names that stand for its new sequential nodes
}

func (a *afterView) index() {
	if a.ops != nil {
		return
	}
	a.ops, a.children = make(map[string][]*sdk.Op), make(map[string]map[string]bool)
	a.prefixes, a.numbered, a.unnamed = make(map[string]bool), make(map[string][]string), make(map[string][]string)
	for place := range max(len(a.write.Ops), 1) {
		op := part(a.write, place)
		path, change := op.Path, op.Kind.Info().Change
		if change == 0 || change == sdk.Deleted && op.Lease != 0 { // a delete that is judged now, and is not part of the write
			continue
		}
		if op.Mode.Sequential() {
			a.prefixes[path] = true
			path += sdk.UnknownNumber + strconv.Itoa(place)
		}
		parent, name := sdk.SplitPath(path)
		if a.ops[path] = append(a.ops[path], op); mayBeMade(path, a.prefixes) {
			a.numbered[parent] = append(a.numbered[parent], path)
		}
		if op.Mode.Sequential() {
			a.unnamed[parent] = append(a.unnamed[parent], name)
		} else if change == sdk.Deleted && op.Parents != sdk.ModeContainer { // which marks a node that stays for its children
			a.dropUnnamed(path)
		}
		if change == sdk.Created || change == sdk.Deleted {
			if a.children[parent] == nil {
				a.children[parent] = make(map[string]bool)
			}
			a.children[parent][name] = change == sdk.Created
		}
	}
}

// dropUnnamed forgets the sequential creates below a deleted node. A deleteTree removes their nodes, and cannot name them.
func (a *afterView) dropUnnamed(parent string) {
	for _, name := range a.unnamed[parent] {
		delete(a.ops, sdk.JoinPath(parent, name))
		delete(a.children[parent], name)
	}
	delete(a.unnamed, parent)
}

// Get implements sdk.Tree.
func (a *afterView) Get(path string) sdk.Node {
	a.index()
	node := a.before.get(path, true)
	if a.before.err == nil && !node.Present && mayBeMade(path, a.prefixes) {
		a.before.err = refusal("a sequential create in this transaction may create a node that the rule reads: use two transactions")
	}
	var create *sdk.Op // the last one, whose ACL also protects the data of later sets
	for _, op := range a.ops[path] {
		if op.Kind.Info().Change == sdk.Created {
			create = op
		}
		if op == create || node.Present {
			node = after(node, op)
		}
	}
	if create != nil && a.before.err == nil && len(node.Data) > 0 {
		a.before.reveal(path, (&targets{who: a.who}).requested(create.ACL))
	}
	if a.before.err != nil {
		return sdk.Node{}
	}
	return a.before.asKey(path, node)
}

// Children implements sdk.Tree.
func (a *afterView) Children(path string) []string {
	a.index()
	for _, doubtful := range a.numbered[path] {
		a.Get(doubtful)
	}
	names, changed := a.before.children(path), a.children[path]
	if a.before.err != nil {
		return nil
	}
	names = a.withWritten(path, names)
	if len(changed) == 0 || a.HoldsKeys(path) { // a deleted key can stay as a parent
		return a.before.withKeys(path, names, a)
	}
	return slices.DeleteFunc(names, func(name string) bool {
		exists, written := changed[name]
		return written && !exists
	})
}

// withWritten returns the children of a node together with those that the write creates or deletes. It copies the list
// if there are such.
func (a *afterView) withWritten(path string, names []string) []string {
	if len(a.children[path]) == 0 {
		return names
	}
	names = slices.AppendSeq(slices.Clone(names), maps.Keys(a.children[path]))
	slices.Sort(names)
	return slices.Compact(names)
}
