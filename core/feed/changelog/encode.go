package changelog

import (
	"encoding/binary"
	"slices"

	"github.com/grove-coordination/grove/core/base/bulk"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// The flags of a change.
const (
	flagPrivate = 1 << iota
	flagOwner
	flagPrevious
	flagCounted
	flagACL
	flagEarlierACL
	flagNote
)

// changeOverhead is counted for each change beside its path and data. The headers of a NATS message take more.
const changeOverhead = 128

// maxACLBytes is how far the ACLs of a block may exceed its size, by tree.ACLBytes. Further ACLs become unknown.
const maxACLBytes = 8 << 20

// encoder collects the transactions of one block.
type encoder struct {
	head    header
	content []byte
	last    sdk.Transaction
	began   int64     // the time of the first transaction
	acl     []sdk.ACL // of the last private change
	paths   summarizer

	written  int   // the number of ACLs in the block
	aclBytes int64 // of these ACLs
	// numbers finds an ACL of the block by its first entry, because the tree shares equal ACLs.
	numbers map[*sdk.ACL]int
}

// reset begins a block after a transaction.
func (e *encoder) reset(after position) {
	*e = encoder{head: header{after: after, last: after}, content: e.content[:0]}
	if cap(e.content) > 8*maxBlock {
		e.content = nil
	}
}

// add appends a transaction. It takes an ACL from acls for each private change, and returns the rest.
func (e *encoder) add(t *sdk.Transaction, acls [][]sdk.ACL) [][]sdk.ACL {
	b := binary.AppendVarint(e.content, t.Zxid-e.last.Zxid)
	b = binary.AppendVarint(b, t.Time-e.last.Time)
	b = binary.AppendVarint(b, t.Session-e.last.Session)
	if t.Writer == nil {
		b = binary.AppendUvarint(b, uint64(2*len(t.Changes)))
	} else {
		b = binary.AppendUvarint(b, uint64(2*len(t.Changes)+1))
		b = binary.AppendUvarint(appendText(b, t.Writer.Address), uint64(len(t.Writer.Users)))
		for _, user := range t.Writer.Users {
			b = appendText(b, user)
		}
	}
	for i := range t.Changes {
		c, flags := &t.Changes[i], len(b)+1
		b = appendFields(b, c)
		if i == 0 && t.Note != nil {
			b[flags] |= flagNote
			b = appendNote(b, t.Note)
		}
		if c.Private {
			b, acls = e.appendACL(b, flags, acls[0]), acls[1:]
		}
		e.head.kinds |= 1 << c.Kind
		e.head.size += int64(changeOverhead + len(c.Path) + len(c.Data))
	}
	e.paths.add(t)
	e.head.size += feed.NoteCost(t.Note)
	if e.head.transactions == 0 {
		e.began = t.Time
	}
	e.head.transactions++
	e.head.changes += uint32(len(t.Changes))
	e.content, e.last = b, *t
	return acls
}

func appendNote(b []byte, note *sdk.Note) []byte {
	b = appendText(appendText(b, note.Message), string(note.Marker))
	return binary.AppendVarint(binary.AppendVarint(b, note.Reverts), note.BackTo)
}

// appendFields appends a change up to the note and its ACL.
func appendFields(b []byte, c *sdk.Change) []byte {
	flags := len(b) + 1
	b = binary.AppendVarint(append(b, byte(c.Kind), 0), int64(c.Version))
	b = appendData(appendText(b, c.Path), c.Data)
	if c.Private {
		b[flags] |= flagPrivate
	}
	if c.Owner != 0 {
		b[flags] |= flagOwner
		b = binary.AppendVarint(b, c.Owner)
	}
	if c.Previous != nil {
		b[flags] |= flagPrevious
		b = appendData(b, c.Previous.Data)
	}
	if c.Counted != nil {
		b[flags] |= flagCounted
		for _, n := range revisionsOf(c.Counted) {
			b = binary.AppendVarint(b, *n)
		}
	}
	return b
}

// appendACL appends the ACL of a private change, unless the private change before has the same ACL. The flags of the change
// are at an offset in b.
func (e *encoder) appendACL(b []byte, flags int, acl []sdk.ACL) []byte {
	if slices.Equal(acl, e.acl) {
		return b
	}
	if len(acl) > 0 {
		if number, found := e.numbers[&acl[0]]; found {
			e.acl = acl
			b[flags] |= flagEarlierACL
			return binary.AppendUvarint(b, uint64(number))
		} else if e.aclBytes > e.head.size+maxACLBytes {
			return e.appendACL(b, flags, nil)
		} else if e.numbers == nil {
			e.numbers = make(map[*sdk.ACL]int)
		}
		e.numbers[&acl[0]] = e.written
	}
	e.acl, e.written, e.aclBytes = acl, e.written+1, e.aclBytes+tree.ACLBytes(acl)
	b[flags] |= flagACL
	b = binary.AppendUvarint(b, uint64(len(acl)))
	for _, entry := range acl {
		b = appendText(appendText(binary.AppendVarint(b, int64(entry.Perms)), entry.Scheme), entry.ID)
	}
	return b
}

// finish returns the header of the block, without the fields that describe the stored content.
func (e *encoder) finish() header {
	e.head.last, e.head.time = positionOf(&e.last), e.last.Time
	return e.head
}

// revisionsOf lists the numbers of a change in a counted subtree, in the order of the format.
func revisionsOf(c *sdk.Counted) [9]*int64 {
	b, a := &c.Before, &c.After
	return [...]*int64{&c.Revision, &b.Created, &b.Modified, &b.Writes, &b.Lease, &a.Created, &a.Modified, &a.Writes, &a.Lease}
}

func appendText(b []byte, text string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

func appendData(b, data []byte) []byte {
	if data == nil {
		return append(b, 0)
	}
	return bulk.Append(binary.AppendUvarint(b, uint64(len(data))+1), data)
}

// position names a transaction of one history.
type position struct {
	zxid        int64
	fingerprint uint32 // 0 if the transaction is not known
}

// positionOf returns the position of a transaction. It uses only what all members and all releases agree on.
func positionOf(t *sdk.Transaction) position {
	b := binary.AppendVarint(binary.AppendVarint(nil, t.Time), t.Session)
	sum := blockfiles.Checksum(b)
	for i := range t.Changes {
		c := &t.Changes[i]
		b = appendText(binary.AppendVarint(append(b[:0], byte(c.Kind)), int64(c.Version)), c.Path)
		sum = blockfiles.ExtendChecksum(blockfiles.ExtendChecksum(sum, b), c.Data)
	}
	return position{t.Zxid, sum}
}
