package tree

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk"
)

// node is one znode, all but what is of variable size and what few nodes have. There may be millions: it holds no
// pointer, so that the collector need not look at it. Mind the size: 48 bytes.
type node struct {
	czxid  int64
	ctime  int64
	acl    number // in aclTable
	parent number // of the root: itself
	prev   number // among the children of its parent
	next   number
	family number // 0 if it never had a child
	owner  number // of an ephemeral: in ownerTable, else 0
	record address
}

// view is a node together with what stands elsewhere, as it is at one moment. It may be kept.
type view struct {
	czxid     int64
	mzxid     int64
	ctime     int64
	mtime     int64
	version   int32
	aversion  int32
	name      string
	data      []byte
	acl       *aclList
	owner     int64
	creations int64
	pzxid     int64
	children  int64
	holder    int64         // the lease to which it is attached, or 0
	revisions sdk.Revisions // see counterTable
}

// stat is what clients are told of the node.
func (v *view) stat() sdk.Stat {
	return sdk.Stat{
		Czxid:          v.czxid,
		Mzxid:          v.mzxid,
		Ctime:          v.ctime,
		Mtime:          v.mtime,
		Version:        v.version,
		Cversion:       int32(2*v.creations - v.children),
		Aversion:       v.aversion,
		EphemeralOwner: v.owner,
		DataLength:     int32(len(v.data)),
		NumChildren:    int32(v.children),
		Pzxid:          v.pzxid,
	}
}

// next is the version after v: it wraps around at the end of 32 bits and leaves out -1, which means any version.
func next(v int32) int32 {
	if v++; v == sdk.AnyVersion {
		return 0
	}
	return v
}

// matches reports whether a write that expects some version may change a node that has this one.
func matches(expected, version int32) bool {
	return expected == sdk.AnyVersion || expected == version
}

// nodeTable stores the nodes and their places in the hierarchy. It knows nothing of images, sessions, leases and quotas.
type nodeTable struct {
	pages[node]
	families  pages[family]
	records   records
	index     index
	acls      aclTable
	root      number
	count     int64 // nodes, root included
	text      int64 // bytes of their paths
	nameBytes int64 // bytes of their names
}

// make returns a node that is not linked yet. Of the ACL and the owner, it takes over what was acquired.
func (t *nodeTable) make(parent number, name string, data []byte, rev revision, acl, owner number) number {
	at := t.put()
	*t.at(at) = node{parent: parent, acl: acl, owner: owner, record: t.records.store(at, name, data, rev)}
	return at
}

// enthrone makes a node the root.
func (t *nodeTable) enthrone(at number) {
	t.root, t.at(at).parent = at, at
	t.count++
	t.text += int64(len(rootPath))
}

// find is the node at path, or 0. Paths are not validated: a bad one finds nothing, and "" finds the root, as in
// ZooKeeper.
func (t *nodeTable) find(path string) number {
	if path == "" || path == rootPath {
		return t.root
	}
	if path[0] != '/' {
		return 0
	}
	at := t.root
	for rest, more := path[1:], true; more && at != 0; {
		var name string
		name, rest, more = strings.Cut(rest, "/")
		at = t.child(at, name)
	}
	return at
}

// entries is the ACL of a node, shared.
func (t *nodeTable) entries(n *node) []sdk.ACL { return t.acls.at(n.acl).entries }

// data is that of a node, shared.
func (t *nodeTable) data(n *node) []byte {
	_, _, data := t.records.at(n.record)
	return data
}

// held is the version of its data that a node holds.
func (t *nodeTable) held(n *node) Version {
	_, encoded, data := t.records.at(n.record)
	r := parseRevision(encoded)
	return Version{Stamp: r.stamp(n), Number: r.version, Data: data}
}

// name is that of a node, shared.
func (t *nodeTable) name(n *node) string { return t.records.name(n.record) }

// path returns where a node stands.
func (t *nodeTable) path(at number) string {
	if at == t.root {
		return rootPath
	}
	return lent(t.spell(nil, at))
}

// spell writes the path of a node other than the root over room, which it may grow. It begins at the end, because a node may
// stand very deep.
func (t *nodeTable) spell(room []byte, at number) []byte {
	length := 0
	for n := t.at(at); n != t.at(t.root); n = t.at(n.parent) {
		length += 1 + len(t.name(n))
	}
	path := slices.Grow(room[:0], length)[:length]
	for n := t.at(at); length > 0; n = t.at(n.parent) {
		name := t.name(n)
		copy(path[length-len(name):], name)
		length -= 1 + len(name)
		path[length] = '/'
	}
	return path
}

// sortedByPath returns a set of nodes in ascending order of their paths. It never holds more than two paths.
func (t *nodeTable) sortedByPath(set map[number]struct{}) []number {
	nodes := slices.AppendSeq(make([]number, 0, len(set)), maps.Keys(set))
	slices.Sort(nodes) // nodes are often created in the order of their paths
	var x, y []byte
	slices.SortFunc(nodes, func(a, b number) int {
		if m, n := t.at(a), t.at(b); m.parent == n.parent {
			return strings.Compare(t.name(m), t.name(n))
		}
		x, y = t.spell(x, a), t.spell(y, b)
		return strings.Compare(lent(x), lent(y))
	})
	return nodes
}

// stamp gives a node the numbers of another one, except its revision.
func (t *nodeTable) stamp(at number, s *sdk.Stat) {
	n := t.at(at)
	n.czxid, n.ctime = s.Czxid, s.Ctime
	if created := int64(uint32(s.Cversion)); n.family != 0 || created != 0 || s.Pzxid != s.Czxid {
		f := t.household(n)
		f.creations, f.pzxid = created, s.Pzxid
	}
}

// setList gives a node another ACL.
func (t *nodeTable) setList(n *node, acl []sdk.ACL) {
	old := n.acl
	n.acl = t.acls.acquire(acl)
	t.grow(n, amount{meta: t.acls.at(n.acl).text - t.acls.at(old).text})
	t.acls.release(old)
}

// forget lets go of a node and of all it had.
func (t *nodeTable) forget(at number) {
	n := *t.at(at)
	t.drop(at)
	t.records.discard(n.record)
	t.acls.release(n.acl)
	if n.family != 0 {
		t.families.drop(n.family)
	}
}

// family is what a node has once it has had a child: the children that are there now, and how much there is below it.
// Every node on the way from the root to a write is counted up or down with it, so that nobody ever has to walk a subtree
// to know its size.
type family struct {
	first     number // of the children, the latest first
	children  uint32
	listed    int64  // bytes of their names in a reply, each with its length
	below     amount // at any depth
	creations int64  // of children, ever
	pzxid     int64

	// sorted holds the names once somebody has asked for them. Readers, of which many run at once, put the list here; two
	// that do so at the same time put equal ones.
	sorted atomic.Pointer[list]
}

// amount is a number of nodes, the bytes of their data, and the bytes of their names and ACLs.
type amount struct{ nodes, bytes, meta int64 }

func (a *amount) add(b amount) {
	a.nodes, a.bytes, a.meta = a.nodes+b.nodes, a.bytes+b.bytes, a.meta+b.meta
}

func (a amount) negated() amount { return amount{-a.nodes, -a.bytes, -a.meta} }

// size returns the amount of a node alone. An ACL counts for each node that has it.
func (t *nodeTable) size(n *node) amount {
	name, _, data := t.records.at(n.record)
	return amount{1, int64(len(data)), int64(len(name)) + t.acls.at(n.acl).text}
}

// household is the family of a node, made if it has none.
func (t *nodeTable) household(n *node) *family {
	if n.family == 0 {
		n.family = t.families.put()
		t.families.at(n.family).pzxid = n.czxid
	}
	return t.families.at(n.family)
}

// children is how many a node has.
func (t *nodeTable) children(n *node) int64 {
	if n.family == 0 {
		return 0
	}
	return int64(t.families.at(n.family).children)
}

// creations is how many children a node ever had: the number of the next sequential one.
func (t *nodeTable) creations(n *node) int64 {
	if n.family == 0 {
		return 0
	}
	return t.families.at(n.family).creations
}

// child is the one of this name, or 0.
func (t *nodeTable) child(parent number, name string) number {
	if t.at(parent).family == 0 {
		return 0
	}
	return t.index.find(t.index.hash(parent, name), func(at number) bool {
		n := t.at(at)
		return n.parent == parent && t.name(n) == name
	})
}

// adopt makes child, which knows its parent, one of its children: the first of them, or where it was when it left. That
// is still there as long as what came and went after it is taken back before it.
func (t *nodeTable) adopt(at number, pathLength int, back bool) {
	n := t.at(at)
	f := t.household(t.at(n.parent))
	if !back {
		n.prev, n.next = 0, f.first
	}
	t.enlist(f, at, n, t.name(n), pathLength)
}

// enlist puts a node between the siblings that it points to, and into the index.
func (t *nodeTable) enlist(f *family, at number, n *node, name string, pathLength int) {
	if n.prev == 0 {
		f.first = at
	} else {
		t.at(n.prev).next = at
	}
	if n.next != 0 {
		t.at(n.next).prev = at
	}
	f.children++
	f.listed += 4 + int64(len(name))
	t.count, t.text, t.nameBytes = t.count+1, t.text+int64(pathLength), t.nameBytes+int64(len(name))
	f.changed(name, false)
	t.index.add(t.index.hash(n.parent, name), at)
}

// disinherit is the opposite of adopt. The child goes on knowing its parent, and the children it stood between.
func (t *nodeTable) disinherit(at number, pathLength int) {
	n := t.at(at)
	f := t.families.at(t.at(n.parent).family)
	if n.prev == 0 {
		f.first = n.next
	} else {
		t.at(n.prev).next = n.next
	}
	if n.next != 0 {
		t.at(n.next).prev = n.prev
	}
	f.children--
	name := t.name(n)
	f.listed -= 4 + int64(len(name))
	t.count, t.text, t.nameBytes = t.count-1, t.text-int64(pathLength), t.nameBytes-int64(len(name))
	f.changed(name, true)
	t.index.drop(t.index.hash(n.parent, name), at)
}

// names lists the children in ascending order; it is never nil. The list is shared with everyone who asks until a child
// comes or goes: it must not be changed.
func (t *nodeTable) names(n *node) []string { return t.list(n, false).names }

// noChildren is the list of a node that never had a child.
var noChildren = &list{names: []string{}}

// list returns the list of the children, up to date, for a reader of a page or of all names.
func (t *nodeTable) list(n *node, paged bool) *list {
	if n.family == 0 {
		return noChildren
	}
	f := t.families.at(n.family)
	held := f.sorted.Load()
	switch {
	case held.serves(paged):
		return held
	case held.missing():
		held = t.order(f)
	default:
		held = held.merge(held.changes, int64(f.children), paged)
	}
	f.sorted.Store(held)
	return held
}

// changed has the list know of a child that has come or gone.
func (f *family) changed(name string, gone bool) {
	if held := f.sorted.Load(); held != nil && !held.note(name, gone, int(f.children)) {
		f.sorted.Store(nil)
	}
}

// crowd is the family of a node if it is large, else nil.
func (t *nodeTable) crowd(at number) *family {
	if at == 0 || t.children(t.at(at)) < longList {
		return nil
	}
	return t.families.at(t.at(at).family)
}

// eachBelow calls visit for a node and all below it, in an order that may differ between servers, until visit returns false.
func (t *nodeTable) eachBelow(root number, visit func(at number) bool) {
	for stack := []number{root}; len(stack) > 0; {
		at := stack[len(stack)-1]
		if stack = stack[:len(stack)-1]; !visit(at) {
			return
		}
		if family := t.at(at).family; family != 0 {
			for child := t.families.at(family).first; child != 0; child = t.at(child).next {
				stack = append(stack, child)
			}
		}
	}
}

// grow counts, in every node above, what has come below it.
func (t *nodeTable) grow(n *node, growth amount) {
	for above := t.at(n.parent); above != n; n, above = above, t.at(above.parent) {
		t.families.at(above.family).below.add(growth)
	}
}

// extent returns how much there is at a node and below it. For the node 0 that is nothing.
func (t *nodeTable) extent(at number) (there amount) {
	if at != 0 {
		n := t.at(at)
		if there = t.size(n); n.family != 0 {
			there.add(t.families.at(n.family).below)
		}
	}
	return there
}

// revision is what writes have changed in the stat of a node since its creation. It is stored in the node's record, where
// it takes no space if it is zero, and otherwise a few bytes. Differences wrap around, so every value can be stored.
type revision struct {
	zxids, millis     int64 // mzxid - czxid, mtime - ctime
	version, aversion int32
}

// maxRevision is the largest length of an encoded revision.
const maxRevision = 2*binary.MaxVarintLen64 + 2*binary.MaxVarintLen32

// written is the revision after a transaction has given the node data with that version.
func (r revision) written(n *node, at Stamp, version int32) revision {
	return revision{at.Zxid - n.czxid, at.Time - n.ctime, version, r.aversion}
}

// stamp is the transaction that gave the node its data.
func (r revision) stamp(n *node) Stamp { return Stamp{n.czxid + r.zxids, n.ctime + r.millis} }

// append encodes the revision as four uvarints, or as nothing if it is zero.
func (r revision) append(dst []byte) []byte {
	if r == (revision{}) {
		return dst
	}
	dst = binary.AppendUvarint(dst, uint64(r.zxids))
	dst = binary.AppendUvarint(dst, uint64(r.millis))
	dst = binary.AppendUvarint(dst, uint64(uint32(r.version)))
	return binary.AppendUvarint(dst, uint64(uint32(r.aversion)))
}

// parseRevision decodes what append has written.
func parseRevision(b []byte) revision {
	if len(b) == 0 {
		return revision{}
	}
	zxids, i := uvarintAt(b, 0)
	millis, i := uvarintAt(b, i)
	version, i := uvarintAt(b, i)
	aversion, _ := uvarintAt(b, i)
	return revision{int64(zxids), int64(millis), int32(version), int32(aversion)}
}

// revision is that of a node.
func (t *nodeTable) revision(n *node) revision {
	_, encoded, _ := t.records.at(n.record)
	return parseRevision(encoded)
}
