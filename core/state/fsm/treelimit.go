package fsm

import (
	"io"

	"github.com/grove-coordination/grove/core/state/tree"
)

// TreeLimit bounds the memory that the tree of a snapshot may take while it is loaded.
type TreeLimit struct {
	Bytes    int64
	Exceeded error // ends the load of a larger tree
}

// load reads a tree. Large values take as much memory as they have bytes, and everything else comes from allocate.
func (l TreeLimit) load(r io.Reader, allocate func(int) []byte) (*tree.Tree, error) {
	in := &limitedTree{from: r, limit: l}
	if allocate == nil {
		return tree.Load(in)
	}
	return tree.LoadWith(in, func(size int) []byte {
		in.allocated += int64(size)
		return allocate(size)
	})
}

// limitedTree is the encoding of a tree, which ends with an error at the limit.
type limitedTree struct {
	from            io.Reader
	limit           TreeLimit
	read, allocated int64
}

// Read implements io.Reader.
func (t *limitedTree) Read(p []byte) (int, error) {
	if max(t.read, t.allocated) > t.limit.Bytes {
		return 0, t.limit.Exceeded
	}
	n, err := t.from.Read(p)
	t.read += int64(n)
	return n, err
}
