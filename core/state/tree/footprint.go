package tree

import (
	"unsafe"

	"github.com/grove-coordination/grove/sdk"
)

// The bytes that the tree needs for a part of it, beside names and data. A test compares them with the heap.
const (
	nodeBytes      = 72 // the node, the head of its record, and its place in the index
	familyBytes    = int64(unsafe.Sizeof(family{}))
	leaseBytes     = 40
	ephemeralBytes = 16
	listBytes      = 128 // an ACL without its entries
)

// Footprint estimates the bytes of memory that the tree needs. It leaves out what only images keep, and the waste in blocks.
// So it falls with every delete, and is about the same on all members and after a restart. It takes constant time.
func (t *Tree) Footprint() int64 {
	data := t.nodes.extent(t.nodes.root).bytes
	families := int64(t.nodes.families.next) - int64(len(t.nodes.families.free))
	return data + t.nodes.nameBytes + t.nodes.acls.bytes + nodeBytes*t.nodes.count + familyBytes*families +
		leaseBytes*int64(len(t.expiries.byNode)+len(t.holders.byNode)-t.holders.left) + ephemeralBytes*t.EphemeralCount()
}

// Size returns the part of the footprint that is exactly the same on all members: the nodes and their data.
func Size(t *Tree) int64 { return t.nodes.extent(t.nodes.root).bytes + nodeBytes*t.nodes.count }

// DeletedSize returns by how much the delete of a node or of its value has lowered [Size].
func DeletedSize(e *Effect) int64 {
	switch {
	case e.Kind == sdk.Deleted:
		return nodeBytes + int64(len(e.Before.Data))
	case e.Kind == sdk.Changed && e.Data == nil:
		return int64(len(e.Before.Data))
	}
	return 0
}

// footprint returns the bytes of a list: its entries, and their text once in them and once in the key.
func (l *aclList) footprint() int64 {
	return listBytes + int64(len(l.entries))*int64(unsafe.Sizeof(l.entries[0])) + 2*int64(len(l.key))
}

// ImageBytes estimates the memory that only images keep: the data that was overwritten or deleted since they were captured.
func ImageBytes(t *Tree) (bytes int64) {
	for l := t.layers.oldest; l != nil; l = l.next {
		bytes += l.bytes
	}
	return bytes
}

// Reclaimable reports whether Reclaim would free something. It only reads.
func (t *Tree) Reclaimable() bool { return len(t.limbo) > t.pinned && !t.Captured() }

// Reclaim frees at most limit nodes that were deleted while an image existed. Later writes do that too, but there may be
// none. Reclaim needs the tree alone, and changes nothing that a reader can see.
func (t *Tree) Reclaim(limit int) { t.bury(limit) }
