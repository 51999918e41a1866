package tree

import "github.com/grove-coordination/grove/sdk"

// Stat is the stat of the node at path, if there is one, without asking for permission.
func (t *Tree) Stat(path string) (sdk.Stat, bool) {
	at := t.nodes.find(path)
	if at == 0 {
		return sdk.Stat{}, false
	}
	return t.stat(at), true
}

// Get is all there is of the node at path, if there is one, without asking for permission. Data and ACL are shared.
func (t *Tree) Get(path string) (data []byte, acl []sdk.ACL, stat sdk.Stat, ok bool) {
	at := t.nodes.find(path)
	if at == 0 {
		return nil, nil, sdk.Stat{}, false
	}
	v := t.view(at)
	return v.data, v.acl.entries, v.stat(), true
}

// Extent is how many nodes there are at path and below it, and how many bytes of data they have, without asking for
// permission; nothing when there is no node. It costs no more than Stat, however much there is.
func (t *Tree) Extent(path string) (nodes, bytes int64) {
	there := t.nodes.extent(t.nodes.find(path))
	return there.nodes, there.bytes
}

// Children lists the names of the node's children in ascending order, without asking for permission. It is nil when there
// is no node, and not nil but empty when there is one without children. The list is shared and must not be changed.
func (t *Tree) Children(path string) []string {
	at := t.nodes.find(path)
	if at == 0 {
		return nil
	}
	return t.nodes.names(t.nodes.at(at))
}

// Len is the number of nodes, root included.
func (t *Tree) Len() int64 { return t.nodes.count }

// DataSize is how many bytes the paths of all nodes have together with their data: what ZooKeeper calls the approximate
// data size. It costs nothing to ask.
func (t *Tree) DataSize() int64 { return t.nodes.text + t.nodes.extent(t.nodes.root).bytes }

// Holder returns the lease to which the node at a path is attached, or 0.
func (t *Tree) Holder(path string) int64 { return t.holders.of(t.nodes.find(path)) }

// NextSequence returns the number that the next sequential child of a node gets, or 0 if there is no such node.
func NextSequence(t *Tree, path string) int64 {
	at := t.nodes.find(path)
	if at == 0 {
		return 0
	}
	return t.nodes.creations(t.nodes.at(at))
}
