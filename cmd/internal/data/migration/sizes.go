package migration

import (
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// messageOverhead is the size of a reply without its data: the header, a length and a stat.
const messageOverhead = 16 + 4 + 68

// messageSizes finds the largest message that jute.maxbuffer must allow: the data of a node, the list of its children, or
// the transaction that ends a session, which lists its ephemeral nodes.
type messageSizes struct {
	children   map[string]int // by parent: the bytes of the names
	ephemerals map[int64]int  // by session: the bytes of the paths
	largest    int
}

func newMessageSizes() *messageSizes {
	return &messageSizes{children: make(map[string]int), ephemerals: make(map[int64]int)}
}

func (s *messageSizes) add(n *txn.ForeignNode) {
	size := len(n.Data)
	if n.Path != "/" {
		parent, name := sdk.SplitPath(n.Path)
		s.children[parent] += 4 + len(name)
		size = max(size, s.children[parent])
	}
	if owner := n.Stat.EphemeralOwner; owner != 0 {
		s.ephemerals[owner] += 4 + len(n.Path)
		size = max(size, s.ephemerals[owner])
	}
	s.largest = max(s.largest, messageOverhead+size)
}
