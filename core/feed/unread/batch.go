package unread

import (
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/state/subscriptions"
	"github.com/grove-coordination/grove/sdk"
)

// entryOverhead is counted for each change beside its path and data.
const entryOverhead = 128

// Entry is one change. The names of its fields are part of the format of the files.
type Entry struct {
	At      sdk.Position
	Time    int64
	Kind    sdk.ChangeKind
	Path    string
	Data    []byte
	Version int32
	Private bool
	ACL     []sdk.ACL // what fsm.State.ACLOf has returned for a private change
	Note    *sdk.Note // of the transaction

	ShutsOut bool // it is the change of an ACL that keeps the reader out
	Hidden   bool // the reader does not get it; it is there only because it shuts the reader out
	Unknown  bool // its ACL is unknown or its kind is feed.Omitted, so it has no data, and the reader gets a gap in its place
}

// Size returns how much the entry counts against Config.Bytes.
func (e *Entry) Size() int {
	return entryOverhead + len(e.Path) + len(e.Data) + int(feed.NoteCost(e.Note))
}

// end returns the position after the entry. An omitted transaction is one entry.
func (e *Entry) end() sdk.Position {
	if e.Kind == feed.Omitted {
		return sdk.PositionAfter(e.At.Zxid)
	}
	return sdk.Position{Zxid: e.At.Zxid, Index: e.At.Index + 1}
}

// Query asks for the changes of a selection in a range.
type Query struct {
	Selection   *subscriptions.Selection
	From, Until sdk.Position // Until must not lie beyond the state
	Count       int          // limits the entries
	Bytes       int          // limits their size; the first entry may exceed it
}

// Batch has the changes from the start of a Query up to a position. It can end early, also without an entry.
type Batch struct {
	Entries []Entry
	To      sdk.Position
	Lost    bool // no member has the changes before To; there are no entries
}

// collector fills a batch within the limits of a query.
type collector struct {
	Batch
	query        *Query
	count, bytes int
	full         bool
}

func newCollector(q *Query) *collector { return &collector{Batch: Batch{To: q.From}, query: q} }

// add adds an entry. If the entry does not fit, the batch is full, and ends before it.
func (c *collector) add(e *Entry) {
	size := e.Size()
	if len(e.ACL) > 0 && (len(c.Entries) == 0 || !sameList(e.ACL, c.Entries[len(c.Entries)-1].ACL)) {
		size += aclSize(e.ACL)
	}
	if c.count >= c.query.Count || c.bytes > 0 && c.bytes+size > c.query.Bytes {
		c.To = e.At
		c.full = true
		return
	}
	c.Entries = append(c.Entries, *e)
	c.bytes += size
	if !e.Hidden {
		c.count++
	}
}

// done reports whether the batch is full, or has reached the end of the query.
func (c *collector) done() bool { return c.full || !c.To.Before(c.query.Until) }

// sameList reports whether two ACLs share their memory.
func sameList(a, b []sdk.ACL) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

func aclSize(acl []sdk.ACL) (bytes int) {
	for _, entry := range acl {
		bytes += 8 + len(entry.Scheme) + len(entry.ID)
	}
	return bytes
}
