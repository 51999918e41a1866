package tree

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// Foreign is a node as a ZooKeeper ensemble has it.
type Foreign struct {
	Path      string
	Data      []byte
	ACL       []sdk.ACL
	Stat      sdk.Stat // without DataLength and NumChildren; Cversion is the number of children ever created
	TTL       int64    // in milliseconds; 0 for none
	Container bool

	// Only an export sets these.
	Sequence int64 // Stat.Cversion with all of its bits
	Lease    int64 // to which the node is attached; 0 for none
}

// Plant puts a node of an ensemble into the tree, or gives a node that exists all that the one of the ensemble has. It
// reports whether the node has a place there: its parent exists, and the path is valid. Nothing of f is kept.
func (t *Tree) Plant(f *Foreign) bool {
	if sdk.ValidatePath(f.Path) != nil || f.Path == configPath {
		return f.Path == configPath // which has the members of this cluster
	}
	acl := f.ACL
	if len(acl) == 0 {
		acl = sdk.OpenACL() // ZooKeeper takes an empty list for that
	}
	rev := revision{f.Stat.Mzxid - f.Stat.Czxid, f.Stat.Mtime - f.Stat.Ctime, f.Stat.Version, f.Stat.Aversion}
	at := t.find(f.Path)
	if at == 0 {
		above, name := sdk.SplitPath(f.Path)
		parent := t.find(above)
		if parent == 0 {
			return false
		}
		at = t.make(parent, name, f.Data, rev, t.acls.acquire(acl), t.owners.acquire(f.Stat.EphemeralOwner))
		t.link(at, f.Path, false)
		if f.TTL > 0 || f.Container {
			t.leases.give(at, lease{ttl: f.TTL}, false)
		}
	} else {
		t.setData(at, f.Data, rev)
		t.setList(t.nodes.at(at), acl)
	}
	t.stamp(at, &f.Stat)
	if governed, ok := quotaNode(f.Path); ok {
		t.govern(governed)
	}
	if f.Path == settingPath {
		t.relent()
	}
	return true
}

// Owners returns the sessions that have ephemeral nodes, in ascending order.
func (t *Tree) Owners() (sessions []int64) {
	for id, n := range t.owners.byID {
		if len(t.owners.owners.at(n).nodes) > 0 {
			sessions = append(sessions, id)
		}
	}
	slices.Sort(sessions)
	return sessions
}

// stamp gives a node the numbers of another one, except its revision.
func (t *Tree) stamp(at number, s *sdk.Stat) {
	n := t.nodes.at(at)
	n.czxid, n.ctime = s.Czxid, s.Ctime
	if created := int64(uint32(s.Cversion)); n.family != 0 || created != 0 || s.Pzxid != s.Czxid {
		f := t.household(n)
		f.creations, f.pzxid = created, s.Pzxid
	}
}

// setList gives a node another ACL.
func (t *Tree) setList(n *node, acl []sdk.ACL) {
	old := n.acl
	n.acl = t.acls.acquire(acl)
	t.acls.release(old)
}

// Follow does again what a transaction of an ensemble has done, and appends the effects to dst. It judges nothing, neither
// permissions nor versions nor quotas. The stamp has the zxid and the time of the transaction. Version is in each op what
// the node has afterwards: the version of its data or ACL, or, of a creation, the number of children ever created below the
// parent.
//
// The tree may contain later changes than the transaction, and even the transaction itself: a ZooKeeper server goes on
// writing while it sends a copy of its tree, and then sends every transaction since the beginning of the copy. So Follow
// leaves alone what is newer. After the last of these transactions the tree is that of the ensemble.
func (t *Tree) Follow(at Stamp, session int64, ops []sdk.Op, dst []Effect) []Effect {
	w := write{tree: t, at: at, who: Actor{Session: session}, effects: dst, told: len(dst)}
	for i := range ops {
		w.follow(&ops[i])
	}
	w.settle()
	return w.effects
}

func (w *write) follow(op *sdk.Op) {
	if op.Path == configPath {
		return
	}
	switch op.Kind {
	case sdk.OpCreate, sdk.OpCreate2, sdk.OpCreateContainer, sdk.OpCreateTTL:
		w.followCreate(op)
	case sdk.OpDelete:
		w.followDelete(op.Path)
	case sdk.OpSetData:
		w.followSetData(op)
	case sdk.OpSetACL:
		w.followSetACL(op)
	case sdk.OpCloseSession:
		for _, path := range w.tree.Ephemerals(w.who.Session) {
			w.followDelete(path)
		}
	}
}

// existing is the node at path, or 0 if there is none or only one that was created later than the transaction.
func (w *write) existing(path string) number {
	at := w.tree.find(path)
	if at != 0 && w.tree.nodes.at(at).czxid > w.at.Zxid {
		return 0
	}
	return at
}

func (w *write) followCreate(op *sdk.Op) {
	t := w.tree
	above, name := sdk.SplitPath(op.Path)
	parent := w.existing(above)
	if parent == 0 || sdk.ValidatePath(op.Path) != nil || op.Path == rootPath {
		return
	}
	t.layers.touch(t, parent)
	f := t.household(t.nodes.at(parent))
	created, pzxid := f.creations, f.pzxid
	acl := op.ACL
	if len(acl) == 0 {
		acl = sdk.OpenACL()
	}
	if at := t.child(parent, name); at == 0 {
		w.make(parent, op.Path, op, acl)
	} else if n := t.nodes.at(at); n.czxid == w.at.Zxid { // the copy may lack the list that it had
		t.layers.touch(t, at)
		t.setList(n, acl)
	}
	if now := int64(uint32(op.Version)); op.Version == -1 { // ZooKeeper 3.3 did not write it
		created, pzxid = created+1, w.at.Zxid
	} else if now > created {
		created, pzxid = now, w.at.Zxid
	}
	f.creations, f.pzxid = created, pzxid
}

func (w *write) followDelete(path string) {
	t := w.tree
	above, name := sdk.SplitPath(path)
	parent := w.existing(above)
	if parent == 0 || reserved(path) {
		return
	}
	t.layers.touch(t, parent)
	f := t.household(t.nodes.at(parent))
	pzxid := max(f.pzxid, w.at.Zxid)
	if at := t.child(parent, name); at != 0 && t.nodes.at(at).czxid <= w.at.Zxid {
		w.fell(at)
	}
	f.pzxid = pzxid
}

// fell removes a node. Only in a copy that is newer than the transaction is there anything below it, and later transactions
// bring that back.
func (w *write) fell(at number) {
	t := w.tree
	for {
		leaf := at
		for t.children(t.nodes.at(leaf)) > 0 {
			leaf = t.families.at(t.nodes.at(leaf).family).first
		}
		w.remove(t.path(leaf), leaf)
		if leaf == at {
			return
		}
	}
}

func (w *write) followSetData(op *sdk.Op) {
	t, at := w.tree, w.existing(op.Path)
	if at == 0 || t.held(t.nodes.at(at)).Zxid > w.at.Zxid {
		return
	}
	n := t.nodes.at(at)
	old := t.held(n)
	t.setData(at, op.Data, t.revision(n).written(n, w.at, op.Version))
	w.tell(sdk.Change{Kind: sdk.Changed, Path: op.Path, Data: t.data(n), Version: op.Version}, n, old)
}

func (w *write) followSetACL(op *sdk.Op) {
	t, at := w.tree, w.existing(op.Path)
	if at == 0 {
		return
	}
	n := t.nodes.at(at)
	t.layers.touch(t, at)
	acl := op.ACL
	if len(acl) == 0 {
		acl = sdk.OpenACL()
	}
	t.setList(n, acl)
	rev := t.revision(n)
	rev.aversion = op.Version
	t.revise(at, rev)
	w.tell(sdk.Change{Kind: sdk.ACLChanged, Path: op.Path, Version: op.Version}, n, t.held(n))
}
