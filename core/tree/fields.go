package tree

import (
	"encoding/binary"
	"io"

	"github.com/grove-coordination/grove/sdk"
)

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
