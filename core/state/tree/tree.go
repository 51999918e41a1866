package tree

import "github.com/grove-coordination/grove/sdk"

// Stamp is the zxid of a transaction and its time, milliseconds since the Unix epoch.
type Stamp struct{ Zxid, Time int64 }

// Actor is who writes: the session, 0 for the server itself, and what it has proved to be.
type Actor struct {
	Session    int64
	Identities []sdk.Identity
	Absent     bool      // another server replies to the session, so a transaction on keys needs no result
	Note       *sdk.Note // what the writer has said about the transaction, for the history and the feed; may be nil

	EndsSessions bool // it may end the sessions of others, and so may revoke their leases too
}

// Effect is what a transaction did to one node, with the ACL of that node (its last one when it was deleted) and of its
// parent (of "/" itself when that is the node), by which events are filtered, and what the node held before, if it was
// there. The lists and the data are shared and must not be changed. Path may share memory with the op that had the effect.
type Effect struct {
	sdk.Change
	ACL       []sdk.ACL
	ParentACL []sdk.ACL
	Before    Version
	FormerACL []sdk.ACL // only of a change of the ACL

	Attributes *sdk.Attributes // only of a delete, without Revision; nil if the node had none

	many *deletes // instead of all the above; see Condense
}

// Version is the data that a node had, and the transaction that gave it to it.
type Version struct {
	Stamp
	Number int32
	Data   []byte // nil and empty are different values
}

// Tree is the znode tree. See the package comment for what may be called at the same time.
type Tree struct {
	nodes    nodeTable
	owners   ownerTable   // the ephemeral nodes of sessions
	expiries expiryTable  // containers and nodes with a time to live
	holders  holderTable  // the nodes that are attached to the leases of clients
	counters counterTable // the revisions of counted subtrees
	quotas   quotaTable
	roles    Roles
	room     Room // may be nil
	spaces   Spaces
	layers   layers   // what images need
	limbo    []number // nodes that are unlinked for good and not let go of yet: an image may want them

	limitsACLs bool // see LimitACLs

	condenses bool // see Condense
	pinned    int  // so many nodes at the start of limbo stay until Release
	stripped  int  // strip has visited so many nodes at the start of limbo
}

// The nodes every tree is born with; they cannot be deleted.
const (
	rootPath   = "/"
	systemPath = sdk.ZooKeeperRoot
	configPath = systemPath + "/config"
	quotaPath  = systemPath + "/quota"
)

// reservedPaths are all of them.
var reservedPaths = []string{rootPath, systemPath, configPath, quotaPath}

// New returns a tree as a fresh server has it: "/", "/zookeeper", "/zookeeper/config" (which everyone may read and nobody
// but super may change) and "/zookeeper/quota", all of them with empty data. Nobody created them: they count in no counter.
func New() *Tree {
	t := empty()
	t.nodes.enthrone(t.nodes.make(0, "", []byte{}, revision{}, t.nodes.acls.acquire(sdk.OpenACL()), 0))
	for _, path := range reservedPaths[1:] {
		acl, rev := sdk.OpenACL(), revision{}
		if path == configPath {
			acl, rev.aversion = []sdk.ACL{readable}, -1
		}
		above, name := sdk.SplitPath(path)
		t.link(t.nodes.make(t.nodes.find(above), name, []byte{}, rev, t.nodes.acls.acquire(acl), 0), path, false)
	}
	return t
}

// empty returns a tree without even a root.
func empty() *Tree {
	t := &Tree{nodes: nodeTable{acls: newACLTable(), index: newIndex()}, roles: noRoles{}, spaces: noSpaces{}}
	t.nodes.records.nodes = &t.nodes.pages
	t.owners = ownerTable{byID: map[int64]number{}}
	t.expiries = expiryTable{nodes: &t.nodes, counters: &t.counters, byNode: map[number]number{}}
	t.quotas = quotaTable{nodes: &t.nodes, byPath: map[string]quota{}}
	return t
}

// link puts a node below its parent, or back there. It touches no counter or stamp of the parent: it is as much a part of
// creating as of taking a deletion back.
func (t *Tree) link(at number, path string, back bool) {
	n := t.nodes.at(at)
	t.layers.arriving(t, at, back)
	t.nodes.adopt(at, len(path), back)
	t.owners.own(n.owner, at)
	t.nodes.grow(n, t.nodes.size(n))
}

// unlink is the opposite of link, of a node without children, and ends its expiry and its attachment. The node keeps
// everything else it has, so that it can be linked again; when that is out of the question it goes to limbo.
func (t *Tree) unlink(at number, path string) {
	t.unlinkAttached(at, path)
	t.hold(at, 0)
}

// unlinkAttached works like unlink, and leaves the attachment to the caller.
func (t *Tree) unlinkAttached(at number, path string) {
	n := t.nodes.at(at)
	t.layers.leaving(t, at)
	t.nodes.grow(n, t.nodes.size(n).negated())
	t.nodes.disinherit(at, len(path))
	t.expiries.end(at)
	t.owners.disown(n.owner, at)
}

// setData gives the node other data, which is copied, and another revision.
func (t *Tree) setData(at number, data []byte, rev revision) {
	t.layers.touch(t, at)
	n := t.nodes.at(at)
	name, _, old := t.nodes.records.at(n.record)
	t.nodes.grow(n, amount{bytes: int64(len(data) - len(old))})
	t.nodes.records.write(at, n, name, data, rev)
}

// revise gives a node another revision, and keeps its data.
func (t *Tree) revise(at number, r revision) { t.setData(at, t.nodes.data(t.nodes.at(at)), r) }

// view gathers what there is of a node.
func (t *Tree) view(at number) (v view) {
	n := t.nodes.at(at)
	name, encoded, data := t.nodes.records.at(n.record)
	r := parseRevision(encoded)
	v.czxid, v.mzxid, v.ctime, v.mtime = n.czxid, n.czxid+r.zxids, n.ctime, n.ctime+r.millis
	v.version, v.aversion, v.name, v.data = r.version, r.aversion, name, data
	v.acl, v.owner, v.pzxid = t.nodes.acls.at(n.acl), t.owners.session(n.owner), n.czxid
	v.holder, v.revisions = t.holders.of(at), t.counters.of(at)
	if n.family != 0 {
		f := t.nodes.families.at(n.family)
		v.creations, v.pzxid, v.children = f.creations, f.pzxid, int64(f.children)
	}
	return v
}

// stat is what clients are told of the node.
func (t *Tree) stat(at number) sdk.Stat {
	v := t.view(at)
	return v.stat()
}

// hold attaches a node to a lease, or with 0 detaches it.
func (t *Tree) hold(at number, id int64) {
	if t.holders.of(at) != id {
		t.layers.touch(t, at)
		t.holders.set(at, id)
	}
}

// buryAtOnce is how many nodes in limbo a write lets go of besides twice what it sends there: a write that comes after the
// last of many images does not pay for all that went meanwhile.
const buryAtOnce = 64

// bury lets go of nodes in limbo, at most limit of them, unless an image still wants them.
func (t *Tree) bury(limit int) {
	if t.layers.oldest != nil {
		for ; t.pinned == 0 && t.stripped < len(t.limbo); t.stripped++ {
			t.strip(t.limbo[t.stripped])
		}
		return
	}
	for ; limit > 0 && len(t.limbo) > t.pinned; limit-- {
		last := len(t.limbo) - 1
		t.owners.release(t.nodes.at(t.limbo[last]).owner)
		t.holders.forget(t.limbo[last])
		t.counters.forget(t.limbo[last])
		t.nodes.forget(t.limbo[last])
		t.limbo, t.stripped = t.limbo[:last], min(t.stripped, last)
	}
}

// strip frees what no image reads of a node in limbo, and counts the rest. Otherwise a client that creates and deletes nodes
// during a snapshot would fill the memory within its quota.
func (t *Tree) strip(at number) {
	l, n := t.layers.newest, t.nodes.at(at)
	name, _, data := t.nodes.records.at(n.record)
	if latest := t.layers.latest(); latest <= l.known(at, l.old[at]) {
		size := len(name) + len(data)
		data = nil
		if latest <= l.born.of(at) {
			name = ""
		}
		if size-len(name) > nodeBytes {
			t.nodes.records.write(at, n, name, nil, revision{})
		}
		common := t.nodes.at(t.nodes.root).acl
		t.nodes.acls.hold(common)
		t.nodes.acls.release(n.acl)
		n.acl = common
	}
	l.bytes += nodeBytes + int64(len(name)+len(data))
}

// Stat is the stat of the node at path, if there is one, without asking for permission.
func (t *Tree) Stat(path string) (sdk.Stat, bool) {
	at := t.nodes.find(path)
	if at == 0 {
		return sdk.Stat{}, false
	}
	return t.stat(at), true
}

// Get is all there is of the node at path, if there is one, without asking for permission. Data and ACL are shared.
func (t *Tree) Get(path string) (data []byte, acl []sdk.ACL, stat sdk.Stat, ok bool) {
	at := t.nodes.find(path)
	if at == 0 {
		return nil, nil, sdk.Stat{}, false
	}
	v := t.view(at)
	return v.data, v.acl.entries, v.stat(), true
}

// Extent is how many nodes there are at path and below it, and how many bytes of data they have, without asking for
// permission; nothing when there is no node. It costs no more than Stat, however much there is.
func (t *Tree) Extent(path string) (nodes, bytes int64) {
	there := t.nodes.extent(t.nodes.find(path))
	return there.nodes, there.bytes
}

// Children lists the names of the node's children in ascending order, without asking for permission. It is nil when there
// is no node, and not nil but empty when there is one without children. The list is shared and must not be changed.
func (t *Tree) Children(path string) []string {
	at := t.nodes.find(path)
	if at == 0 {
		return nil
	}
	return t.nodes.names(t.nodes.at(at))
}

// Len is the number of nodes, root included.
func (t *Tree) Len() int64 { return t.nodes.count }

// DataSize is how many bytes the paths of all nodes have together with their data: what ZooKeeper calls the approximate
// data size. It costs nothing to ask.
func (t *Tree) DataSize() int64 { return t.nodes.text + t.nodes.extent(t.nodes.root).bytes }

// Holder returns the lease to which the node at a path is attached, or 0.
func (t *Tree) Holder(path string) int64 { return t.holders.of(t.nodes.find(path)) }

// NextSequence returns the number that the next sequential child of a node gets, or 0 if there is no such node.
func NextSequence(t *Tree, path string) int64 {
	at := t.nodes.find(path)
	if at == 0 {
		return 0
	}
	return t.nodes.creations(t.nodes.at(at))
}
