package feed

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// ring is a queue of transactions in chunks, which a clone shares.
type ring struct {
	chunks []*chunk // the oldest first
	first  int      // place of the oldest transaction in the first chunk
	count  int
}

// place is where the i-th oldest transaction is.
func (r *ring) place(i int) (*chunk, int) {
	i += r.first
	return r.chunks[i/chunkSize], i % chunkSize
}

// head is that of the i-th oldest transaction.
func (r *ring) head(i int) *head {
	c, i := r.place(i)
	return &c.heads[i]
}

// at is the i-th oldest transaction. Its change may be in the first element of room.
func (r *ring) at(i int, room []sdk.Change) sdk.Transaction {
	c, i := r.place(i)
	return c.get(i, room)
}

func (r *ring) push(t sdk.Transaction) {
	if n := len(r.chunks); r.first+r.count == n*chunkSize {
		r.chunks = append(r.chunks, &chunk{heads: new([chunkSize]head)})
		if n > 0 { // the next paths are probably about as long as the last ones
			r.chunks[n].paths = slices.Grow([]byte(nil), len(r.chunks[n-1].paths)*17/16)
		}
	}
	c, i := r.place(r.count)
	c.put(i, t)
	r.count++
}

// pop takes the oldest out and lets go of what it refers to, at the latest with its chunk.
func (r *ring) pop() {
	r.chunks[0].forget(r.first)
	r.count--
	if r.first++; r.first == chunkSize {
		r.chunks[0] = nil
		r.chunks, r.first = r.chunks[1:], 0
	}
}

// clone is the ring as it is now. It copies a pointer for each chunk, and the last chunk, which both may append to.
func (r *ring) clone() ring {
	c := *r
	c.chunks = slices.Clone(r.chunks)
	for i, shared := range c.chunks {
		if i < len(c.chunks)-1 {
			shared.shared = true
			continue
		}
		c.chunks[i] = shared.copy()
	}
	return c
}

// copyTo copies transactions from the i-th oldest on and returns how many there were, or had room.
func (r *ring) copyTo(dst []sdk.Transaction, i int) int {
	room := make([]sdk.Change, min(len(dst), r.count-i))
	for n := range room {
		dst[n] = r.at(i+n, room[n:])
	}
	return len(room)
}
