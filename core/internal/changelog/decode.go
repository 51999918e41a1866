package changelog

import (
	"encoding/binary"
	"errors"
	"sort"
	"unsafe"

	"github.com/grove-coordination/grove/sdk"
)

// Page holds the transactions of one block. All readers share it, and must not change it.
type Page struct {
	transactions []sdk.Transaction
	acls         []aclChange
}

// aclChange has the ACL of the private changes from one on.
type aclChange struct {
	zxid  int64
	index int // of the change in its transaction
	acl   []sdk.ACL
}

// After copies the transactions after a zxid to dst, and returns their number.
func (p *Page) After(zxid int64, dst []sdk.Transaction) int {
	first := sort.Search(len(p.transactions), func(i int) bool { return p.transactions[i].Zxid > zxid })
	return copy(dst, p.transactions[first:])
}

// ACL returns who could read a private change, or nil if that is unknown.
func (p *Page) ACL(zxid int64, index int) []sdk.ACL {
	next := sort.Search(len(p.acls), func(i int) bool {
		return p.acls[i].zxid > zxid || p.acls[i].zxid == zxid && p.acls[i].index > index
	})
	if next == 0 {
		return nil
	}
	return p.acls[next-1].acl
}

var errFormat = errors.New("its content has another format")

// decode returns the page of a block. The page shares the content.
func decode(head *header, content []byte) (*Page, error) {
	if uint64(head.transactions)+uint64(head.changes) > uint64(len(content)) {
		return nil, errFormat
	}
	d := decoder{rest: content}
	page, changes := &Page{transactions: make([]sdk.Transaction, head.transactions)}, make([]sdk.Change, head.changes)
	var zxid, time, session int64
	for i := range page.transactions {
		zxid, time, session = zxid+d.signed(), time+d.signed(), session+d.signed()
		t, shape := &page.transactions[i], d.unsigned()
		count := shape / 2
		if count > uint64(len(changes)) {
			return nil, errFormat
		}
		t.Zxid, t.Time, t.Session, t.Changes, changes = zxid, time, session, changes[:count:count], changes[count:]
		if shape%2 == 1 {
			t.Writer = d.writer()
		}
		for j := range t.Changes {
			if d.change(&t.Changes[j])&flagACL != 0 {
				page.acls = append(page.acls, aclChange{zxid, j, d.acl()})
			}
		}
	}
	if d.failed || len(d.rest) > 0 || zxid != head.last.zxid {
		return nil, errFormat
	}
	return page, nil
}

// decoder reads the content of a block. After a failure it returns zeros.
type decoder struct {
	rest   []byte
	failed bool
}

// change reads a change up to its ACL, and returns its flags.
func (d *decoder) change(c *sdk.Change) (flags uint64) {
	c.Kind, flags = sdk.ChangeKind(d.unsigned()), d.unsigned()
	c.Version, c.Path, c.Data, c.Private = int32(d.signed()), d.text(), d.data(), flags&flagPrivate != 0
	if flags&flagOwner != 0 {
		c.Owner = d.signed()
	}
	if flags&flagPrevious != 0 {
		c.Previous = &sdk.Previous{Data: d.data()}
	}
	if flags&flagCounted != 0 {
		c.Counted = new(sdk.Counted)
		for _, n := range revisionsOf(c.Counted) {
			*n = d.signed()
		}
	}
	return flags
}

func (d *decoder) writer() *sdk.Writer {
	w := &sdk.Writer{Address: d.text()}
	for n := d.unsigned(); n > 0 && !d.failed; n-- {
		w.Users = append(w.Users, d.text())
	}
	return w
}

func (d *decoder) acl() (acl []sdk.ACL) {
	for n := d.unsigned(); n > 0 && !d.failed; n-- {
		acl = append(acl, sdk.ACL{Perms: sdk.Perm(d.signed()), Identity: sdk.Identity{Scheme: d.text(), ID: d.text()}})
	}
	return acl
}

func (d *decoder) unsigned() uint64 {
	n, length := binary.Uvarint(d.rest)
	if length <= 0 {
		d.failed = true
		return 0
	}
	d.rest = d.rest[length:]
	return n
}

func (d *decoder) signed() int64 {
	n := d.unsigned()
	return int64(n>>1) ^ -int64(n&1)
}

func (d *decoder) take(n uint64) (b []byte) {
	if n > uint64(len(d.rest)) {
		d.failed = true
		return nil
	}
	b, d.rest = d.rest[:n:n], d.rest[n:]
	return b
}

func (d *decoder) text() string {
	b := d.take(d.unsigned())
	return unsafe.String(unsafe.SliceData(b), len(b))
}

func (d *decoder) data() []byte {
	if n := d.unsigned(); n > 0 {
		return d.take(n - 1)
	}
	return nil
}
