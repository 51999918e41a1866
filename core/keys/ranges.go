package keys

import (
	"slices"
	"sort"

	"github.com/grove-coordination/grove/sdk"
)

// plainDeletes is the number of writes after which a transaction notes its deletes as ranges.
const plainDeletes = 64

// deletedRanges has the spans of the writes that delete ranges, in ascending order. They do not overlap.
type deletedRanges []sdk.KeySpan

// search returns the index of the first range that ends after a key.
func (r deletedRanges) search(key string) int {
	return sort.Search(len(r), func(i int) bool { return r[i].End > key })
}

// has reports whether a key lies in a range.
func (r deletedRanges) has(key string) bool {
	i := r.search(key)
	return i < len(r) && r[i].Start <= key
}

// overlaps reports whether a span may have a deleted key.
func (r deletedRanges) overlaps(span sdk.KeySpan) bool {
	i := r.search(span.Start)
	return i < len(r) && (r[i].Start <= span.Start || span.Has(r[i].Start))
}

// with adds the range of a write.
func (r deletedRanges) with(w *Write) deletedRanges {
	return slices.Insert(r, r.search(w.Key), w.span())
}

// span returns the keys of a write that deletes a range.
func (w *Write) span() sdk.KeySpan { return sdk.KeySpan{Start: w.Key, End: w.Last + "\x00"} }

// cursorBytes is about the memory that a Cursor takes for the next deletes of a range.
const cursorBytes = 256 << 10

// Cursor goes through the writes of a transaction, and turns the delete of a range into one write for each key.
type Cursor struct {
	Write // the present one

	View View // the caller may replace it by a newer one

	writes []Write     // that it has not reached
	span   sdk.KeySpan // the rest of the present range; the zero value if there is none
	ahead  []Write     // the next deletes of that range
}

// NewCursor returns a cursor before the first write. The view must have the keys from before the transaction.
func NewCursor(view View, writes []Write) Cursor { return Cursor{View: view, writes: writes} }

// Next moves to the next write, and reports whether there is one.
func (c *Cursor) Next() bool {
	for len(c.ahead) == 0 {
		switch {
		case c.span.End != "":
			c.ahead, c.span = firstDeletes(c.View, c.span)
		case len(c.writes) == 0:
			return false
		case c.writes[0].Last == "":
			c.ahead, c.writes = c.writes[:1], c.writes[1:]
		default:
			c.span, c.writes = c.writes[0].span(), c.writes[1:]
		}
	}
	c.Write, c.ahead = c.ahead[0], c.ahead[1:]
	return true
}

// firstDeletes returns the deletes of the first keys of a span, and the span of the other keys if there are any.
func firstDeletes(view View, span sdk.KeySpan) (deletes []Write, rest sdk.KeySpan) {
	const writeBytes = 80
	size := 0
	view.Ascend(span, func(key sdk.Key) bool {
		if size > cursorBytes {
			rest = sdk.KeySpan{Start: key.Key, End: span.End}
			return false
		}
		deletes, size = append(deletes, Write{Key: key.Key, Modified: key.Modified}), size+writeBytes+len(key.Key)
		return true
	})
	return deletes, rest
}
