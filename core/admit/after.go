package admit

import (
	"maps"
	"slices"
	"strconv"

	"github.com/grove-coordination/grove/sdk"
)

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
