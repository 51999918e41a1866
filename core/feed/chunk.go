package feed

import (
	"slices"
	"unsafe"

	"github.com/grove-coordination/grove/sdk"
)

const (
	chunkSize = 128 // transactions in a chunk
	longPath  = 511 // bytes of the longest path that a chunk packs: the end of the last one fits into 16 bits
)

// chunk is a run of transactions. Most have one change, which the chunk packs into its own memory: as objects, the
// changes and paths of a full window would be most of the work of a garbage collection. What has been written to a chunk
// that a clone shares stays as it is.
type chunk struct {
	lists   *[chunkSize][]sdk.Change // of the transactions that are not packed; nil while there is none
	paths   []byte                   // of the packed changes, one after the other. It is only appended to
	data    [chunkSize][]byte        // of the packed changes
	heads   *[chunkSize]head         // an object without pointers, which the collector does not scan
	details *[chunkSize]details      // nil while no transaction has any
	notes   *[chunkSize]*sdk.Note    // likewise
	shared  bool
}

// head is the numbers of a transaction and of its packed change.
type head struct {
	zxid, time, session int64
	owner               int64
	total               int64 // the bytes of this transaction and all that the window has had before
	version             int32
	pathEnd             uint16         // in paths; the path begins where the one before ends
	kind                sdk.ChangeKind // 0: the changes are in lists
	private             bool
}

// put stores the transaction that follows the last one. It copies the list of changes.
func (c *chunk) put(i int, t sdk.Transaction) {
	h := head{zxid: t.Zxid, time: t.Time, session: t.Session}
	var known details
	if t.Writer != nil {
		known.writer = new(*t.Writer) // keeping a pointer of t would move every caller's list of changes to the heap
	}
	if len(t.Changes) == 1 && len(t.Changes[0].Path) <= longPath && t.Changes[0].Kind != 0 {
		only := &t.Changes[0]
		h.owner, h.version, h.kind, h.private = only.Owner, only.Version, only.Kind, only.Private
		c.paths, c.data[i] = append(c.paths, only.Path...), only.Data
		known.previous, known.counted = only.Previous, only.Counted
	} else {
		if c.lists == nil {
			c.lists = new([chunkSize][]sdk.Change)
		}
		c.lists[i] = append([]sdk.Change(nil), t.Changes...)
	}
	h.pathEnd = uint16(len(c.paths))
	c.heads[i] = h
	if known != (details{}) {
		if c.details == nil {
			c.details = new([chunkSize]details)
		}
		c.details[i] = known
	}
	if t.Note != nil {
		if c.notes == nil {
			c.notes = new([chunkSize]*sdk.Note)
		}
		c.notes[i] = new(*t.Note)
	}
}

// get returns a transaction. It unpacks a packed change into the first element of room.
func (c *chunk) get(i int, room []sdk.Change) sdk.Transaction {
	h := &c.heads[i]
	var known details
	if c.details != nil {
		known = c.details[i]
	}
	var note *sdk.Note
	if c.notes != nil {
		note = c.notes[i]
	}
	if h.kind == 0 {
		return sdk.Transaction{Zxid: h.zxid, Time: h.time, Session: h.session, Changes: c.lists[i], Writer: known.writer, Note: note}
	}
	path := c.paths[:h.pathEnd]
	if i > 0 {
		path = path[c.heads[i-1].pathEnd:]
	}
	only := &room[0]
	only.Path, only.Data = unsafe.String(unsafe.SliceData(path), len(path)), c.data[i]
	only.Kind, only.Version, only.Owner, only.Private = h.kind, h.version, h.owner, h.private
	only.Previous, only.Counted = known.previous, known.counted
	return sdk.Transaction{Zxid: h.zxid, Time: h.time, Session: h.session, Changes: room[:1:1], Writer: known.writer, Note: note}
}

// forget releases the data of a transaction, unless a clone may read it.
func (c *chunk) forget(i int) {
	if c.shared {
		return
	}
	if c.data[i] = nil; c.lists != nil {
		c.lists[i] = nil
	}
	if c.details != nil {
		c.details[i] = details{}
	}
	if c.notes != nil {
		c.notes[i] = nil
	}
}

// copy returns a chunk with the same transactions. Both can be appended to.
func (c *chunk) copy() *chunk {
	own := *c
	own.heads = new(*c.heads)
	if own.paths = slices.Clip(c.paths); c.lists != nil {
		own.lists = new(*c.lists)
	}
	if c.details != nil {
		own.details = new(*c.details)
	}
	if c.notes != nil {
		own.notes = new(*c.notes)
	}
	return &own
}
