package tree

import (
	"bytes"
	"encoding/binary"
	"math/bits"
)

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
