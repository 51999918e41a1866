package changelog

import (
	"sort"

	"github.com/grove-coordination/grove/core/base/varint"
	"github.com/grove-coordination/grove/core/feed/blockfiles"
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

// decode returns the page of a block. The page shares the content.
func decode(head *header, content []byte) (*Page, error) {
	if uint64(head.transactions)+uint64(head.changes) > uint64(len(content)) {
		return nil, blockfiles.ErrFormat
	}
	d := decoder{Reader: varint.NewReader(content), byText: make(map[string][]sdk.ACL)}
	page, changes := &Page{transactions: make([]sdk.Transaction, head.transactions)}, make([]sdk.Change, head.changes)
	var zxid, time, session int64
	for i := range page.transactions {
		zxid, time, session = zxid+d.Varint(), time+d.Varint(), session+d.Varint()
		t, shape := &page.transactions[i], d.Uvarint()
		count := shape / 2
		if count > uint64(len(changes)) {
			return nil, blockfiles.ErrFormat
		}
		t.Zxid, t.Time, t.Session, t.Changes, changes = zxid, time, session, changes[:count:count], changes[count:]
		if shape%2 == 1 {
			t.Writer = d.writer()
		}
		for j := range t.Changes {
			flags := d.change(&t.Changes[j])
			if flags&flagNote != 0 {
				t.Note = &sdk.Note{Message: d.Text(), Marker: sdk.Marker(d.Text()), Reverts: d.Varint(), BackTo: d.Varint()}
			}
			if flags&flagACL != 0 {
				page.acls = append(page.acls, aclChange{zxid, j, d.acl()})
			} else if flags&flagEarlierACL != 0 {
				number := d.Uvarint()
				if number >= uint64(len(d.acls)) {
					return nil, blockfiles.ErrFormat
				}
				page.acls = append(page.acls, aclChange{zxid, j, d.acls[number]})
			}
		}
	}
	if d.End() != nil || zxid != head.last.zxid {
		return nil, blockfiles.ErrFormat
	}
	return page, nil
}

// decoder reads the content of a block.
type decoder struct {
	varint.Reader
	acls   [][]sdk.ACL // all that it has read
	byText map[string][]sdk.ACL
}

// change reads a change up to the note and its ACL, and returns its flags.
func (d *decoder) change(c *sdk.Change) (flags byte) {
	c.Kind, flags = sdk.ChangeKind(d.Byte()), d.Byte()
	c.Version, c.Path, c.Data, c.Private = d.Int32(), d.Text(), d.Data(), flags&flagPrivate != 0
	if flags&flagOwner != 0 {
		c.Owner = d.Varint()
	}
	if flags&flagPrevious != 0 {
		c.Previous = &sdk.Previous{Data: d.Data()}
	}
	if flags&flagCounted != 0 {
		c.Counted = new(sdk.Counted)
		for _, n := range revisionsOf(c.Counted) {
			*n = d.Varint()
		}
	}
	return flags
}

func (d *decoder) writer() *sdk.Writer {
	w := &sdk.Writer{Address: d.Text()}
	for n := d.Uvarint(); n > 0 && d.Err() == nil; n-- {
		w.Users = append(w.Users, d.Text())
	}
	return w
}

// acl reads an ACL. Equal ACLs share their memory.
func (d *decoder) acl() (acl []sdk.ACL) {
	text := d.Rest()
	for n := d.Uvarint(); n > 0 && d.Err() == nil; n-- {
		acl = append(acl, sdk.ACL{Perms: sdk.Perm(d.Int32()), Identity: sdk.Identity{Scheme: d.Text(), ID: d.Text()}})
	}
	text = text[:len(text)-len(d.Rest())]
	if equal, found := d.byText[string(text)]; found {
		acl = equal
	} else {
		d.byText[string(text)] = acl
	}
	d.acls = append(d.acls, acl)
	return acl
}
