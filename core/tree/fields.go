package tree

import (
	"encoding/binary"
	"io"
	"math/bits"

	"github.com/grove-coordination/grove/sdk"
)

// entry reads one node as encoder.node writes it.
func (d *decoder) entry() (r entry) {
	d.name = d.append(d.name[:0], d.uvarint())
	r.name = lent(d.name)
	r.children = d.uvarint()
	r.data = d.data()
	r.acl = d.acl()
	for _, v := range [...]*int64{&r.czxid, &r.mzxid, &r.pzxid, &r.ctime, &r.mtime, &r.session, &r.creations} {
		*v = d.varint()
	}
	r.version, r.aversion = d.int32(), d.int32()
	r.lease = d.lease()
	if r.creations < 0 {
		d.fail("node %q has the negative counter %d", r.name, r.creations)
	}
	return r
}

// lease reads what it is in the snapshot: 0 for none, 1 for a container, else time to live + 1.
func (d *decoder) lease() int64 {
	if d.version < 2 {
		return 0
	}
	return int64(d.uvarint())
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
	list := d.tree.acls.acquire(d.entries())
	d.lists = append(d.lists, list)
	return list
}

func (d *decoder) entries() []sdk.ACL {
	var entries []sdk.ACL
	for n := d.uvarint(); n > 0 && d.err == nil; n-- {
		perms := sdk.Perm(d.int32())
		entries = append(entries, sdk.ACL{Perms: perms, Identity: sdk.Identity{Scheme: d.string(), ID: d.string()}})
	}
	if len(entries) == 0 {
		d.fail("an ACL is empty")
	}
	return entries
}

func (d *decoder) uvarint() uint64 {
	if b := d.left; len(b) > 8 { // zxids and times have six to eight bytes, which are decoded together
		if b[0] < 0x80 {
			d.left = b[1:]
			return uint64(b[0])
		}
		v := binary.LittleEndian.Uint64(b)
		if ends := ^v & 0x8080808080808080; ends != 0 {
			d.left = b[bits.TrailingZeros64(ends)/8+1:]
			v &= ends ^ (ends - 1)
			v = v&0x007f007f007f007f | v&0x7f007f007f007f00>>1
			v = v&0x00003fff00003fff | v&0x3fff00003fff0000>>2
			return v&0x000000000fffffff | v&0x0fffffff00000000>>4
		}
	}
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

func (d *decoder) varint() int64 {
	u := d.uvarint()
	return int64(u>>1) ^ -int64(u&1)
}

func (d *decoder) int32() int32 {
	v := d.varint()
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
