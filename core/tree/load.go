package tree

import (
	"bytes"
	"io"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Load reads a tree that Save wrote, and nothing of r that comes after it. What is not such a tree is an error that wraps
// ErrCorrupt; an error of r is wrapped as it is. It allocates in proportion to what it has read.
func Load(r io.Reader) (*Tree, error) { return LoadWith(r, nil) }

// LoadWith is Load, and takes most of the tree's memory from an allocator. The tree does not keep the allocator.
func LoadWith(r io.Reader, memory Allocator) (*Tree, error) {
	d := decoder{chunkReader: newChunkReader(r), tree: empty(), scratch: []byte{}}
	if d.version = d.uvarint(); d.err == nil && (d.version < 1 || d.version > snapshotVersion) {
		d.fail("version %d is not known", d.version)
	}
	nodes := d.uvarint()
	d.tree.nodes.memory, d.tree.nodes.records.memory = memory, memory
	d.tree.nodes.index.hold(memory)
	d.root()
	for len(d.open) > 0 && d.err == nil {
		d.leaves()
		d.child()
	}
	if d.err == nil && nodes != uint64(d.tree.nodes.count) {
		d.fail("it has %d nodes, and not %d", d.tree.nodes.count, nodes)
	}
	if err := d.close(); err != nil {
		return nil, err
	}
	d.tree.nodes.index.settle()
	d.tree.nodes.memory, d.tree.nodes.records.memory = nil, nil
	if d.reserved(); d.err != nil {
		return nil, d.err
	}
	for _, list := range d.lists {
		d.tree.nodes.acls.release(list) // a node has it now
	}
	d.tree.quotas.reload(settingPath)
	if d.version < 3 {
		d.fillReserved()
	}
	return d.tree, nil
}

// fillReserved gives empty data to the nodes that every tree has, where it is null and nobody has made it so.
func (d *decoder) fillReserved() {
	t := d.tree
	for _, path := range reservedPaths {
		at := t.nodes.find(path)
		if n := t.nodes.at(at); t.nodes.held(n).Zxid == 0 && t.nodes.data(n) == nil {
			t.nodes.records.write(at, n, t.nodes.name(n), []byte{}, t.nodes.revision(n))
		}
	}
}

// reserved refuses a tree that lacks a node that every tree has, or has one that could go, with its session or its expiry.
func (d *decoder) reserved() {
	for _, path := range reservedPaths {
		at := d.tree.nodes.find(path)
		if at == 0 {
			d.fail("the node %s is missing", path)
			return
		}
		if _, expires := d.tree.expiries.of(at); expires || d.tree.nodes.at(at).owner != 0 {
			d.fail("the node %s is ephemeral, or has a TTL", path)
		}
	}
}

// decoder builds a tree node by node. It keeps its own stack: the depth of the tree is the input's to choose.
type decoder struct {
	*chunkReader
	tree    *Tree
	version uint64
	lists   []number // that were given, in order
	open    []level  // nodes that still want children, each below the one before it
	path    []byte   // of the node at hand, "" for the root
	name    []byte   // of the node at hand, to be written over
	scratch []byte   // likewise its data, when it lies across chunks
}

// level is a node that still wants children.
type level struct {
	node number
	path int    // length of its path
	left uint64 // children to come
	last []byte // name of the child before
}

// entry is a node as it stands in the snapshot. Its name and its data are only lent.
type entry struct {
	czxid, mzxid      int64
	ctime, mtime      int64
	version, aversion int32

	acl       number
	name      string
	children  uint64
	data      []byte
	session   int64
	pzxid     int64
	creations int64
	expiry    int64
	holder    int64
	revisions sdk.Revisions
}

func (d *decoder) root() {
	var r entry
	d.entry(&r)
	if d.err == nil && (r.name != "" || r.session != 0 || r.expiry != 0 || r.holder != 0 || r.revisions.Modified != 0) {
		d.fail("the root has the name %q, the session %#x and the TTL %d", r.name, r.session, r.expiry)
	}
	if d.err != nil {
		return
	}
	at := d.make(0, &r)
	d.tree.nodes.enthrone(at)
	d.push(at, r.children)
}

// child reads the next child of the innermost open node.
func (d *decoder) child() {
	var r entry
	d.entry(&r)
	above := &d.open[len(d.open)-1]
	d.path = append(append(d.path[:above.path], '/'), r.name...)
	d.check(above, &r)
	if d.err != nil {
		return
	}
	above.left--
	above.last = append(above.last[:0], r.name...)
	at := d.make(above.node, &r)
	d.tree.nodes.adopt(at, len(d.path), false)
	d.tree.owners.own(d.tree.nodes.at(at).owner, at)
	d.tree.nodes.families.at(d.tree.nodes.at(above.node).family).below.add(d.tree.nodes.size(d.tree.nodes.at(at)))
	if r.expiry > 0 {
		d.tree.expiries.give(at, expiry{ttl: r.expiry - 1}, r.session != 0)
	}
	d.tree.hold(at, r.holder)
	if r.revisions.Modified != 0 {
		d.count(at, r.revisions)
	}
	if bytes.HasPrefix(d.path, []byte(quotaPath)) {
		if governed, ok := quotaNode(string(d.path)); ok && r.name == limitsName {
			d.tree.quotas.byPath[governed], _ = parseQuota(r.data)
		}
	}
	d.push(at, r.children)
}

// count stores the revisions of the node at hand, which is a value of a counted subtree or its root.
func (d *decoder) count(at number, entry sdk.Revisions) {
	c := &d.tree.counters
	switch root := c.rootOf(lent(d.path)); {
	case root != 0 && entry.Writes > 0:
		c.set(at, entry)
		c.index(root).change(at, lent(d.path), false, true, len(d.tree.nodes.data(d.tree.nodes.at(at))))
	case root == 0 && entry == sdk.Revisions{Modified: entry.Modified} && len(c.roots) < sdk.MaxCountedSubtrees:
		c.add(d.tree, lent(d.path), at, entry.Modified)
	default:
		d.fail("the node %q cannot have the revisions %v", d.path, entry)
	}
}

// make takes a node into the tree, but for its place there.
func (d *decoder) make(parent number, r *entry) number {
	t := d.tree
	rev := revision{r.mzxid - r.czxid, r.mtime - r.ctime, r.version, r.aversion}
	at := t.nodes.make(parent, r.name, r.data, rev, r.acl, t.owners.acquire(r.session))
	t.nodes.acls.hold(r.acl)
	n := t.nodes.at(at)
	n.czxid, n.ctime = r.czxid, r.ctime
	if r.creations != 0 || r.pzxid != r.czxid {
		f := t.nodes.household(n)
		f.creations, f.pzxid = r.creations, r.pzxid
	}
	return at
}

// check holds a node against the rules that every tree keeps.
func (d *decoder) check(above *level, r *entry) {
	switch {
	case d.err != nil:
	case !plainName(r.name) && (strings.Contains(r.name, "/") || sdk.ValidatePath(lent(d.path[above.path:])) != nil):
		d.fail("the name %q in the path %q is not valid", r.name, d.path)
	case r.name <= lent(above.last):
		d.fail("the node %q comes after %q", r.name, above.last)
	case r.session != 0 && r.children > 0:
		d.fail("the ephemeral node %q has children", d.path)
	case len(d.path) > maxPath:
		d.fail("a path is longer than %d bytes", maxPath)
	case r.expiry < 0 || r.expiry > sdk.MaxLeaseTTLAtLevel4+1:
		d.fail("the TTL %d of the node %q is not valid", r.expiry, d.path)
	case r.expiry == 1 && r.session != 0:
		d.fail("the ephemeral node %q is a container", d.path)
	}
}

// plainName is a quick test that most valid names pass, and no others.
func plainName(name string) bool {
	for i := range len(name) {
		if c := name[i]; c < ' ' || c > '~' || c == '/' {
			return false
		}
	}
	return name != "" && name[0] != '.'
}

// maxPath bounds the path of a node: no op that fits the log has a longer one.
const maxPath = 1 << 26

// push opens a node if it wants children and otherwise closes what has all of its own. What is below a node is counted
// when it closes: a deep tree is read as fast as a wide one.
func (d *decoder) push(at number, children uint64) {
	if children > 0 {
		d.open = append(d.open, level{node: at, path: len(d.path), left: children})
		return
	}
	t := d.tree
	for len(d.open) > 0 && d.open[len(d.open)-1].left == 0 {
		n := t.nodes.at(d.open[len(d.open)-1].node)
		if d.open = d.open[:len(d.open)-1]; len(d.open) > 0 {
			t.nodes.families.at(t.nodes.at(n.parent).family).below.add(t.nodes.families.at(n.family).below)
		}
	}
}
