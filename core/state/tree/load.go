package tree

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/bits"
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

// nodeNumbers is how many numbers follow the ACL of a node.
const nodeNumbers = 10

// entry reads one node as encoder.node writes it.
func (d *decoder) entry(r *entry) {
	d.name = d.append(d.name[:0], d.uvarint())
	r.name = lent(d.name)
	r.children = d.uvarint()
	r.data = d.data()
	r.acl = d.acl()
	var v [nodeNumbers]uint64
	if d.version < 2 {
		d.uvarints(v[:nodeNumbers-1]) // no expiry
	} else {
		d.uvarints(v[:])
	}
	r.czxid, r.mzxid, r.pzxid, r.ctime, r.mtime = signed(v[0]), signed(v[1]), signed(v[2]), signed(v[3]), signed(v[4])
	r.session, r.creations, r.version, r.aversion = signed(v[5]), signed(v[6]), d.int32(v[7]), d.int32(v[8])
	if v[9] == heldMark {
		if r.holder, v[9] = int64(d.uvarint()), d.uvarint(); r.holder <= 0 || r.session != 0 {
			d.fail("node %q cannot be attached to the lease %d", r.name, r.holder)
		}
	}
	if v[9] == countedMark {
		r.revisions = sdk.Revisions{Created: int64(d.uvarint()), Modified: int64(d.uvarint()), Writes: int64(d.uvarint())}
		if v[9] = d.uvarint(); r.revisions.Modified <= 0 || min(r.revisions.Created, r.revisions.Writes) < 0 {
			d.fail("node %q cannot have the revisions %v", r.name, r.revisions)
		}
	}
	r.expiry = int64(v[9])
	if r.expiry >= heldMark+marks {
		r.expiry -= marks
	} else if r.expiry >= heldMark {
		r.expiry = -1 // a mark in the wrong place
	}
	if r.creations < 0 {
		d.fail("node %q has the negative counter %d", r.name, r.creations)
	}
}

// acl reads the number of a list, or a new list.
func (d *decoder) acl() number {
	given := d.uvarint()
	if given > uint64(len(d.lists)) {
		d.fail("a node has ACL %d, and there are %d", given, len(d.lists))
	}
	if d.err != nil {
		return 0
	}
	if given > 0 {
		return d.lists[given-1]
	}
	list := d.tree.nodes.acls.acquire(d.entries())
	d.lists = append(d.lists, list)
	return list
}

func (d *decoder) entries() []sdk.ACL {
	var entries []sdk.ACL
	for n := d.uvarint(); n > 0 && d.err == nil; n-- {
		perms := sdk.Perm(d.int32(d.uvarint()))
		entries = append(entries, sdk.ACL{Perms: perms, Identity: sdk.Identity{Scheme: d.string(), ID: d.string()}})
	}
	if len(entries) == 0 {
		d.fail("an ACL is empty")
	}
	return entries
}

// uvarints reads a number for each place of dst.
func (d *decoder) uvarints(dst []uint64) {
	b, at := d.left, 0
	for i := range dst {
		if at+8 <= len(b) {
			if word, end := shortVarint(b, at); word>>63 == 0 {
				dst[i], at = uvarintOf(word), end
				continue
			}
		}
		d.left = b[at:]
		dst[i] = d.uvarint()
		b, at = d.left, 0
	}
	d.left = b[at:]
}

func (d *decoder) uvarint() uint64 {
	if v, n := binary.Uvarint(d.left); n > 0 {
		d.left = d.left[n:]
		return v
	}
	v, err := binary.ReadUvarint(d)
	if err != nil {
		d.fail("a number cannot be read")
	}
	return v
}

// signed is the varint that was read as an uvarint.
func signed(u uint64) int64 { return int64(u>>1) ^ -int64(u&1) }

// int32 is signed for a number that must fit into 32 bits.
func (d *decoder) int32(u uint64) int32 {
	v := signed(u)
	if v != int64(int32(v)) {
		d.fail("the number %d has more than 32 bits", v)
	}
	return int32(v)
}

// ReadByte is for numbers that lie across two chunks.
func (d *decoder) ReadByte() (byte, error) {
	if len(d.left) == 0 && !d.fill() {
		return 0, io.ErrUnexpectedEOF
	}
	b := d.left[0]
	d.left = d.left[1:]
	return b, nil
}

// data reads bytes of which nil and empty are different values. They are lent until the next are read.
func (d *decoder) data() []byte {
	n := d.uvarint()
	if n == 0 {
		return nil
	}
	d.scratch = d.append(d.scratch[:0], n-1)
	return d.scratch
}

func (d *decoder) string() string {
	return string(d.append(nil, d.uvarint()))
}

// append appends the next n bytes to dst, which grows with what is there, not with what n says.
func (d *decoder) append(dst []byte, n uint64) []byte {
	for n > 0 {
		if len(d.left) == 0 && !d.fill() {
			d.fail("it ends too early")
			return dst
		}
		take := min(n, uint64(len(d.left)))
		dst = append(dst, d.left[:take]...)
		d.left = d.left[take:]
		n -= take
	}
	return dst
}

// Most nodes of a large snapshot are ordinary leaves: persistent nodes with a short, plain name and a known ACL, which never
// had a child. The decoder reads them in place, and leaves every other node, valid or not, to decoder.child.

const shortName = 0x80 // the length of a shorter name takes one byte

// leaf is an ordinary leaf. Its name and its data lie in the chunk.
type leaf struct {
	name         string
	data         []byte
	acl          byte // as the snapshot counts
	czxid, ctime int64
	revision     revision
}

// leaves reads the ordinary leaves that come next in the chunk. It does not read the last child of the open node.
func (d *decoder) leaves() {
	t, above := d.tree, &d.open[len(d.open)-1]
	parent := t.nodes.at(above.node)
	if parent.family == 0 || d.version < 2 || above.path+shortName > maxPath || bytes.HasPrefix(d.path[:above.path], []byte(systemPath)) {
		return
	}
	f, last := t.nodes.families.at(parent.family), lent(above.last)
	for l := new(leaf); above.left > 1; above.left-- {
		size := l.parse(d.left)
		if size == 0 || int(l.acl) > len(d.lists) || !plainName(l.name) || l.name <= last {
			break
		}
		d.left, last = d.left[size:], l.name
		at := t.nodes.put()
		n := t.nodes.at(at)
		n.czxid, n.ctime, n.acl, n.parent, n.next = l.czxid, l.ctime, d.lists[l.acl-1], above.node, f.first
		n.record = t.nodes.records.add(at, l.name, l.data, l.revision)
		t.nodes.acls.hold(n.acl)
		t.nodes.enlist(f, at, n, l.name, above.path+1+len(l.name))
		f.below.add(amount{1, int64(len(l.data)), int64(len(l.name)) + t.nodes.acls.at(n.acl).text})
	}
	above.last = append(above.last[:0], last...)
}

// parse reads the node that b begins with, and returns its size. That is 0 if the node is no ordinary leaf, or is near the
// end of b.
func (l *leaf) parse(b []byte) int {
	if len(b) <= shortName || b[0] >= shortName || b[1+b[0]] != 0 {
		return 0
	}
	at := 2 + int(b[0])
	size, n := binary.Uvarint(b[at:]) // of the data, plus one
	if n <= 0 || size > maxChunk || at+n+int(size)+nodeNumbers*binary.MaxVarintLen64 >= len(b) {
		return 0
	}
	l.name, l.data = lent(b[1:at-1]), nil
	if at += n; size > 0 {
		l.data = b[at : at+int(size)-1]
	}
	at += len(l.data)
	if l.acl = b[at]; l.acl == 0 || l.acl >= 0x80 {
		return 0
	}
	if n = l.parseStat(b[at+1:]); n == 0 {
		return 0
	}
	return at + 1 + n
}

// parseStat reads the numbers of an ordinary leaf and returns their size, or 0. b is long enough for any numbers.
func (l *leaf) parseStat(b []byte) int {
	czxid, at := shortVarint(b, 0)
	mzxid, at := shortVarint(b, at)
	pzxid, at := shortVarint(b, at)
	ctime, at := shortVarint(b, at)
	mtime, at := shortVarint(b, at)
	others := b[at] | b[at+1] // the owner and the creations
	version, at := shortVarint(b, at+2)
	others |= b[at] | b[at+1] // the version of the ACL and the expiry
	if others != 0 || pzxid != czxid || (czxid|mzxid|ctime|mtime)>>63 != 0 || version>>32 != 0 {
		return 0
	}
	l.czxid, l.ctime, l.revision = varintOf(czxid), varintOf(ctime), revision{}
	if mzxid != czxid || mtime != ctime || version != 0 {
		l.revision = revision{zxids: varintOf(mzxid) - l.czxid, millis: varintOf(mtime) - l.ctime, version: int32(varintOf(version))}
	}
	return at + 2
}

// shortVarint returns the bytes of a varint as a little-endian word, and where the varint ends. If it has more than eight
// bytes, the highest bit of the word is set, and the end is wrong.
func shortVarint(b []byte, at int) (word uint64, end int) {
	word = binary.LittleEndian.Uint64(b[at:])
	ends := ^word & 0x8080808080808080
	return word & (ends ^ (ends - 1)), at + bits.TrailingZeros64(ends)/8 + 1
}

// uvarintOf decodes a word of shortVarint.
func uvarintOf(v uint64) uint64 {
	v = v&0x007f007f007f007f | v&0x7f007f007f007f00>>1
	v = v&0x00003fff00003fff | v&0x3fff00003fff0000>>2
	return v&0x000000000fffffff | v&0x0fffffff00000000>>4
}

func varintOf(word uint64) int64 { return signed(uvarintOf(word)) }
