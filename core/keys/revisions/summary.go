package revisions

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"sort"

	"github.com/grove-coordination/grove/core/base/varint"
	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/sdk"
)

// summary has one change for each key that the events between two positions have changed, in the order of the keys. It
// leaves out a key that exists neither before nor after them. A summary never changes.
type summary struct {
	after, last position
	leaves      []leaf
	growth      int64 // how many more keys there are after the events than before

	name string // of its file; "" if held has the leaves
	held []byte
	size int64 // of the leaves
}

// leaf describes some changes of a summary that are compressed and encrypted together.
type leaf struct {
	first          string // key; "" in the first leaf, where seek begins anyway
	growth         int64  // by the changes of the earlier leaves
	offset         int64
	size, checksum uint32
}

// About the bytes of a summary and of a leaf, without what they point to.
const summaryOverhead, leafOverhead = 144, 48

// memory returns about the bytes that a summary keeps in memory.
func (s *summary) memory() int64 {
	bytes := int64(summaryOverhead + len(s.held))
	for i := range s.leaves {
		bytes += int64(leafOverhead + len(s.leaves[i].first))
	}
	return bytes
}

// leafContext is what the encryption of a leaf authenticates. The checksum in memory binds a leaf to its place.
var leafContext = []byte("GREV summary")

// change is what a series of events has done to one key.
type change struct {
	before sdk.Key  // the first event; without Writes it did not exist. A summary does not have its data
	at     position // of the first event
	exists bool     // after the last event
}

func changeOf(e *event) change { return change{e.before, e.at, e.after.Writes > 0} }

// growth returns 1 if the change creates the key, -1 if it deletes it, and otherwise 0.
func (c *change) growth() int64 {
	if c.exists {
		return 1 - min(c.before.Writes, 1)
	}
	return -min(c.before.Writes, 1)
}

// appendTo appends the encoded change.
func (c *change) appendTo(b []byte) []byte {
	k := &c.before
	b = append(binary.AppendUvarint(b, uint64(len(k.Key))), k.Key...)
	exists := c.growth() + min(k.Writes, 1)
	for _, n := range [...]int64{exists, c.at.revision, c.at.part, k.Writes, k.Created, k.Modified, k.Lease} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return b
}

// cursor reads the changes of a summary in their order. Their keys share the memory of a leaf.
type cursor struct {
	change       // the present one
	passed int64 // the growth by all changes before it; at the end, that of the summary
	done   bool  // there is no present change
	err    error // why it has ended early

	archive *Archive
	summary *summary
	leaf    int // the next one
	rest    varint.Reader
}

// seek returns a cursor at the first change of a summary whose key is not before a key.
func (k *Archive) seek(s *summary, key string) *cursor {
	c := &cursor{archive: k, summary: s}
	c.leaf = max(sort.Search(len(s.leaves), func(i int) bool { return s.leaves[i].first > key })-1, 0)
	for c.next(); !c.done && c.before.Key < key; {
		c.next()
	}
	return c
}

// next moves to the next change.
func (c *cursor) next() {
	c.passed += c.growth()
	if len(c.rest.Rest()) == 0 {
		if c.leaf == len(c.summary.leaves) {
			c.change, c.done = change{}, true
			return
		}
		l := &c.summary.leaves[c.leaf]
		content, err := c.archive.readLeaf(c.summary, l)
		if err != nil {
			c.done, c.err = true, err
			return
		}
		c.leaf, c.passed, c.rest = c.leaf+1, l.growth, varint.NewReader(content)
	}
	number := func() int64 { return int64(c.rest.Uvarint()) }
	k := &c.before
	k.Key, c.exists, c.at = c.rest.Text(), number() > 0, position{number(), number()}
	k.Writes, k.Created, k.Modified, k.Lease = number(), number(), number(), number()
	if c.rest.Err() != nil {
		c.done, c.err = true, c.archive.damaged(c.summary, 0, blockfiles.ErrFormat)
	}
}

// readLeaf returns the encoded changes of a leaf. Its error is disk.ErrDamaged if another attempt cannot succeed.
func (k *Archive) readLeaf(s *summary, l *leaf) ([]byte, error) {
	k.work.leaves.Add(1)
	sealed := make([]byte, l.size)
	if s.name == "" {
		copy(sealed, s.held[l.offset:])
	} else {
		path := filepath.Join(k.folder.Path, s.name)
		f, err := os.Open(path)
		if err != nil {
			return nil, blockfiles.ReadError(path, 0, err)
		}
		defer f.Close()
		_, err = f.ReadAt(sealed, l.offset)
		if err != nil {
			return nil, blockfiles.ReadError(path, l.offset, err)
		}
	}
	compressed, err := blockfiles.Unseal(sealed, l.checksum, blockfiles.KeyOf(k.folder.Cipher), leafContext, k.folder.Cipher)
	if err != nil {
		return nil, k.damaged(s, l.offset, err)
	}
	content, err := blockfiles.Decompress(compressed)
	if err != nil {
		return nil, k.damaged(s, l.offset, err)
	}
	return content, nil
}

// damaged returns the error for a summary whose content is wrong from an offset on.
func (k *Archive) damaged(s *summary, offset int64, cause error) error {
	return blockfiles.Damaged(filepath.Join(k.folder.Path, s.name), offset, cause)
}
