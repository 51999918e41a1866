package tree

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"io"

	"github.com/grove-coordination/grove/core/base/bulk"
)

// The snapshot of a tree is a section of its own: no version is ever changed, a new layout gets a new number, and Load reads
// all of them. It is cut into chunks, inside which it reads
//
//	version  uvarint, 3
//	nodes    uvarint, how many follow
//	node     each node before its children, children in ascending order:
//	  name       string, "" of the root
//	  children   uvarint, how many
//	  data       uvarint 0 for nil, else length + 1; then the bytes
//	  acl        uvarint: number of a list given before, counted from 1; or 0, and a new list (acl.go) follows
//	  czxid, mzxid, pzxid, ctime, mtime, owner, creations, version, aversion   varint
//	  holder     only of a node that is attached to a client's lease, from feature level 3 on: heldMark and the id as uvarints
//	  revisions  only of a value of a counted subtree and of its root, from level 3 on: countedMark, then created, modified
//	             and writes as uvarints; of the root 0, the counter and 0
//	  expiry     uvarint: 0 for none, 1 for a container, else time to live + 1, and from heldMark on + marks; not in version 1
//
// A string is its length as uvarint, then its bytes. Equal trees have equal snapshots. Up to version 2 the data of the nodes
// that every tree has was null, unless somebody had written it: Load makes it empty, as it is since.
const snapshotVersion = 3

// No time to live is written as one of these marks, so a reader can tell them from the expiry that follows otherwise.
const (
	heldMark    = maxTTL + 2
	countedMark = maxTTL + 3
	marks       = 2 // their number
)

// ErrCorrupt is wrapped by the errors of Load that say that the input is not what Save wrote.
var ErrCorrupt = errors.New("the tree in the snapshot is damaged, or has another format")

// Save writes the tree. The tree must not change meanwhile. The error is that of w.
func (t *Tree) Save(w io.Writer) error { return still(t).Save(w, unlocked{}) }

// Hash is a number made of all there is in the tree, the same on every machine and in every version that writes the same
// snapshots: equal trees have equal hashes. It walks the whole tree.
func (t *Tree) Hash() uint64 {
	h := fnv.New64a()
	still(t).encode(h, unlocked{})
	return h.Sum64()
}

type unlocked struct{}

func (unlocked) Lock()   {}
func (unlocked) Unlock() {}

// encode writes the snapshot without cutting it, until w fails, which must remember why.
func (i *Image) encode(w io.Writer, lock Locker) {
	e := encoder{walk: walk{image: i}, lists: map[*aclList]uint64{}}
	e.buf = binary.AppendUvarint(e.buf, snapshotVersion)
	e.buf = binary.AppendUvarint(e.buf, uint64(i.count))
	locked(lock, func() { e.node("", i.tree.nodes.root) })
	for !e.done() {
		e.sort()
		locked(lock, e.nodes)
		if _, err := w.Write(e.buf); err != nil {
			return
		}
		e.buf = e.buf[:0]
	}
	w.Write(e.buf)
}

// encoder gathers nodes, a few at a time.
type encoder struct {
	walk
	buf   []byte
	lists map[*aclList]uint64 // number of each list that was written
}

const encodeAhead = 1 << 15

// nodes writes nodes until there is enough to hand on, or the lock should be let go of.
func (e *encoder) nodes() {
	for len(e.buf) < e.image.ahead {
		at, name, ok := e.next()
		if !ok {
			return
		}
		e.node(name, at)
	}
}

// node writes a node, and has its children come next.
func (e *encoder) node(name string, at number) {
	v := e.image.view(at)
	e.fields(name, &v)
	if v.holder != 0 {
		e.buf = binary.AppendUvarint(binary.AppendUvarint(e.buf, heldMark), uint64(v.holder))
	}
	if r := v.revisions; r.Modified != 0 {
		for _, n := range [...]int64{countedMark, r.Created, r.Modified, r.Writes} {
			e.buf = binary.AppendUvarint(e.buf, uint64(n))
		}
	}
	e.expiry(at)
	e.enter(at, &v)
}

func (e *encoder) fields(name string, n *view) {
	e.buf = appendString(e.buf, name)
	e.buf = binary.AppendUvarint(e.buf, uint64(n.children))
	e.buf = appendData(e.buf, n.data)
	e.acl(n.acl)
	for _, v := range [...]int64{
		n.czxid, n.mzxid, n.pzxid, n.ctime, n.mtime, n.owner, n.creations, int64(n.version), int64(n.aversion),
	} {
		e.buf = binary.AppendVarint(e.buf, v)
	}
}

func (e *encoder) acl(list *aclList) {
	number := e.lists[list]
	e.buf = binary.AppendUvarint(e.buf, number)
	if number == 0 {
		e.lists[list] = uint64(len(e.lists)) + 1
		e.buf = appendACL(e.buf, list.entries)
	}
}

func (e *encoder) expiry(at number) {
	l, ok := e.image.expiry(at)
	if ok {
		l.ttl++
	}
	if l.ttl >= heldMark {
		l.ttl += marks
	}
	e.buf = binary.AppendUvarint(e.buf, uint64(l.ttl))
}

func appendData(dst, data []byte) []byte {
	if data == nil {
		return append(dst, 0)
	}
	dst = binary.AppendUvarint(dst, uint64(len(data))+1)
	return bulk.Append(dst, data)
}

// A section is cut into chunks so that it ends where it ends, whatever follows it in the file, and so that nothing is
// believed before its checksum is: length (4 bytes, big-endian, at most maxChunk), CRC-32C of the payload (4 bytes),
// payload. A chunk of length 0 ends the section.
const (
	maxChunk    = 1 << 16
	chunkHeader = 8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// chunkWriter cuts what is written to it. The first error stays; close tells it.
type chunkWriter struct {
	w   io.Writer
	buf []byte // room for a header, then the payload of the chunk under way
	err error
}

func newChunkWriter(w io.Writer) *chunkWriter {
	return &chunkWriter{w: w, buf: make([]byte, chunkHeader, chunkHeader+maxChunk)}
}

// Write takes all of p unless an earlier chunk failed.
func (c *chunkWriter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0 && c.err == nil; {
		n := min(len(rest), cap(c.buf)-len(c.buf))
		c.buf, rest = append(c.buf, rest[:n]...), rest[n:]
		if len(c.buf) == cap(c.buf) {
			c.flush()
		}
	}
	return len(p), c.err
}

func (c *chunkWriter) flush() {
	payload := c.buf[chunkHeader:]
	binary.BigEndian.PutUint32(c.buf, uint32(len(payload)))
	binary.BigEndian.PutUint32(c.buf[4:], crc32.Checksum(payload, castagnoli))
	if _, err := c.w.Write(c.buf); c.err == nil {
		c.err = err
	}
	c.buf = c.buf[:chunkHeader]
}

// close writes what is left and the end of the section.
func (c *chunkWriter) close() error {
	if len(c.buf) > chunkHeader && c.err == nil {
		c.flush()
	}
	if c.err == nil {
		c.flush()
	}
	return c.err
}

// chunkReader gives the payload of a section and reads not a byte beyond its end. The first fault stays, and from then on
// there is nothing left.
type chunkReader struct {
	r    io.Reader
	left []byte // of the chunk under way
	buf  []byte // the chunk under way, to be written over
	err  error
}

func newChunkReader(r io.Reader) *chunkReader { return &chunkReader{r: r} }

func (c *chunkReader) fail(format string, args ...any) {
	if c.err == nil {
		c.err = fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, args...))
	}
	c.left = nil
}

// fill reads the next chunk and reports whether it has anything.
func (c *chunkReader) fill() bool {
	if c.err != nil {
		return false
	}
	var header [chunkHeader]byte
	if !c.readFull(header[:]) {
		return false
	}
	n := binary.BigEndian.Uint32(header[:])
	if n > maxChunk {
		c.fail("a chunk has %d bytes", n)
		return false
	}
	if c.buf == nil {
		c.buf = make([]byte, maxChunk)
	}
	if !c.readFull(c.buf[:n]) {
		return false
	}
	if crc32.Checksum(c.buf[:n], castagnoli) != binary.BigEndian.Uint32(header[4:]) {
		c.fail("the checksum of a chunk does not match")
		return false
	}
	c.left = c.buf[:n]
	return n > 0
}

func (c *chunkReader) readFull(p []byte) bool {
	_, err := io.ReadFull(c.r, p)
	switch {
	case err == io.EOF || err == io.ErrUnexpectedEOF:
		c.fail("it ends too early")
	case err != nil:
		c.err = fmt.Errorf("read the tree in the snapshot: %w", err)
	}
	return err == nil
}

// close reads the end of the section, which must be next.
func (c *chunkReader) close() error {
	if c.err == nil && (len(c.left) > 0 || c.fill()) {
		c.fail("there are more bytes after the last node")
	}
	return c.err
}
