package feed

import (
	"encoding/binary"

	"github.com/grove-coordination/grove/sdk"
)

// isCounted reports whether a transaction has a change in a counted subtree.
func isCounted(t *sdk.Transaction) bool {
	for i := range t.Changes {
		if t.Changes[i].Counted != nil {
			return true
		}
	}
	return false
}

// numbersOf lists the numbers of a change in a counted subtree, in the order of the format.
func numbersOf(c *sdk.Counted) [9]*int64 {
	b, a := &c.Before, &c.After
	return [...]*int64{&c.Revision, &b.Created, &b.Modified, &b.Writes, &b.Lease, &a.Created, &a.Modified, &a.Writes, &a.Lease}
}

// appendCounted appends the revisions and the previous value of a change in a counted subtree.
func appendCounted(dst []byte, c *sdk.Change) []byte {
	for _, n := range numbersOf(c.Counted) {
		dst = binary.BigEndian.AppendUint64(dst, uint64(*n))
	}
	var previous []byte
	if c.Previous != nil && c.Counted.Before.Writes > 0 { // other previous data is a detail of one server
		previous = c.Previous.Data
	}
	return append(binary.BigEndian.AppendUint32(dst, uint32(dataLength(previous))), previous...)
}

// counted reads what appendCounted appends.
func (d *decoder) counted(c *sdk.Change) {
	c.Counted = new(sdk.Counted)
	for _, n := range numbersOf(c.Counted) {
		*n = int64(binary.BigEndian.Uint64(d.take(8)))
	}
	switch length := int32(binary.BigEndian.Uint32(d.take(4))); {
	case length < -1, length >= 0 && c.Counted.Before.Writes <= 0:
		d.corrupt("a previous value has length %d", length)
	case length >= 0:
		c.Previous = &sdk.Previous{Data: d.blob(int(length))}
	}
}
