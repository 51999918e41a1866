package tree

import "github.com/grove-coordination/grove/sdk"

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
	acl := orOpen(f.ACL)
	rev := revision{f.Stat.Mzxid - f.Stat.Czxid, f.Stat.Mtime - f.Stat.Ctime, f.Stat.Version, f.Stat.Aversion}
	at := t.nodes.find(f.Path)
	if at == 0 {
		above, name := sdk.SplitPath(f.Path)
		parent := t.nodes.find(above)
		if parent == 0 {
			return false
		}
		at = t.nodes.make(parent, name, f.Data, rev, t.nodes.acls.acquire(acl), t.owners.acquire(f.Stat.EphemeralOwner))
		t.link(at, f.Path, false)
		if f.TTL > 0 || f.Container {
			t.expiries.give(at, expiry{ttl: f.TTL}, false)
		}
	} else {
		t.setData(at, f.Data, rev)
		t.nodes.setList(t.nodes.at(at), acl)
	}
	t.nodes.stamp(at, &f.Stat)
	t.quotas.reload(f.Path)
	return true
}

// orOpen returns the ACL, or the open one for an empty list, as ZooKeeper understands it.
func orOpen(acl []sdk.ACL) []sdk.ACL {
	if len(acl) == 0 {
		return sdk.OpenACL()
	}
	return acl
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
	w := replay{begin(t, at, Actor{Session: session}, dst)}
	for i := range ops {
		w.follow(&ops[i])
	}
	return w.settle()
}

// replay repeats a transaction of an ensemble. Of a write it uses only the steps that check nothing.
type replay struct{ *write }

func (w replay) follow(op *sdk.Op) {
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
func (w replay) existing(path string) number {
	at := w.tree.nodes.find(path)
	if at != 0 && w.tree.nodes.at(at).czxid > w.at.Zxid {
		return 0
	}
	return at
}

func (w replay) followCreate(op *sdk.Op) {
	t := w.tree
	above, name := sdk.SplitPath(op.Path)
	parent := w.existing(above)
	if parent == 0 || sdk.ValidatePath(op.Path) != nil || op.Path == rootPath {
		return
	}
	t.layers.touch(t, parent)
	f := t.nodes.household(t.nodes.at(parent))
	created, pzxid := f.creations, f.pzxid
	acl := orOpen(op.ACL)
	if at := t.nodes.child(parent, name); at == 0 {
		w.make(parent, op.Path, op, acl)
	} else if n := t.nodes.at(at); n.czxid == w.at.Zxid { // the copy may lack the list that it had
		t.layers.touch(t, at)
		t.nodes.setList(n, acl)
	}
	if now := int64(uint32(op.Version)); op.Version == -1 { // ZooKeeper 3.3 did not write it
		created, pzxid = created+1, w.at.Zxid
	} else if now > created {
		created, pzxid = now, w.at.Zxid
	}
	f.creations, f.pzxid = created, pzxid
}

func (w replay) followDelete(path string) {
	t := w.tree
	above, name := sdk.SplitPath(path)
	parent := w.existing(above)
	if parent == 0 || reserved(path) {
		return
	}
	t.layers.touch(t, parent)
	f := t.nodes.household(t.nodes.at(parent))
	pzxid := max(f.pzxid, w.at.Zxid)
	if at := t.nodes.child(parent, name); at != 0 && t.nodes.at(at).czxid <= w.at.Zxid {
		w.fell(at)
	}
	f.pzxid = pzxid
}

// fell removes a node. Only in a copy that is newer than the transaction is there anything below it, and later transactions
// bring that back.
func (w replay) fell(at number) {
	t := w.tree
	for {
		leaf := at
		for t.nodes.children(t.nodes.at(leaf)) > 0 {
			leaf = t.nodes.families.at(t.nodes.at(leaf).family).first
		}
		w.remove(t.nodes.path(leaf), leaf)
		if leaf == at {
			return
		}
	}
}

func (w replay) followSetData(op *sdk.Op) {
	t, at := w.tree, w.existing(op.Path)
	if at == 0 || t.nodes.held(t.nodes.at(at)).Zxid > w.at.Zxid {
		return
	}
	n := t.nodes.at(at)
	old := t.nodes.held(n)
	t.setData(at, op.Data, t.nodes.revision(n).written(n, w.at, op.Version))
	w.tell(sdk.Change{Kind: sdk.Changed, Path: op.Path, Data: t.nodes.data(n), Version: op.Version}, n, old)
}

func (w replay) followSetACL(op *sdk.Op) {
	t, at := w.tree, w.existing(op.Path)
	if at == 0 {
		return
	}
	n := t.nodes.at(at)
	t.layers.touch(t, at)
	t.nodes.setList(n, orOpen(op.ACL))
	rev := t.nodes.revision(n)
	rev.aversion = op.Version
	t.revise(at, rev)
	w.tell(sdk.Change{Kind: sdk.ACLChanged, Path: op.Path, Version: op.Version}, n, t.nodes.held(n))
}

// Export calls visit for every node, as a ZooKeeper ensemble would have it: each node after its parent, children in
// ascending order of their names. The data and the ACL are shared and must not be changed; the rest is only lent. The
// tree must not change meanwhile. An error that visit returns ends the walk.
func (t *Tree) Export(visit func(*Foreign) error) error {
	w := walk{image: still(t)}
	if err := w.export(t.nodes.root, visit); err != nil {
		return err
	}
	for !w.done() {
		w.sort()
		for at, _, ok := w.next(); ok; at, _, ok = w.next() {
			if err := w.export(at, visit); err != nil {
				return err
			}
		}
	}
	return nil
}

// export passes on the node at hand, whose children come next.
func (w *walk) export(at number, visit func(*Foreign) error) error {
	v := w.image.view(at)
	f := Foreign{Path: rootPath, Data: v.data, ACL: v.acl.entries, Stat: v.stat()}
	if len(w.path) > 0 {
		f.Path = string(w.path)
	}
	f.Stat.Cversion, f.Sequence, f.Lease = int32(v.creations), v.creations, v.holder
	if l, ok := w.image.expiry(at); ok && v.owner == 0 { // ZooKeeper has no ephemeral nodes with a time to live
		f.TTL, f.Container = l.ttl, l.ttl == 0
	}
	w.enter(at, &v)
	return visit(&f)
}
