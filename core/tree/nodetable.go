package tree

import (
	"maps"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// nodeTable stores the nodes and their places in the hierarchy. It knows nothing of images, sessions, leases and quotas.
type nodeTable struct {
	pages[node]
	families  pages[family]
	records   records
	index     index
	acls      aclTable
	root      number
	count     int64 // nodes, root included
	text      int64 // bytes of their paths
	nameBytes int64 // bytes of their names
}

// make returns a node that is not linked yet. Of the ACL and the owner, it takes over what was acquired.
func (t *nodeTable) make(parent number, name string, data []byte, rev revision, acl, owner number) number {
	at := t.put()
	*t.at(at) = node{parent: parent, acl: acl, owner: owner, record: t.records.store(at, name, data, rev)}
	return at
}

// enthrone makes a node the root.
func (t *nodeTable) enthrone(at number) {
	t.root, t.at(at).parent = at, at
	t.count++
	t.text += int64(len(rootPath))
}

// find is the node at path, or 0. Paths are not validated: a bad one finds nothing, and "" finds the root, as in
// ZooKeeper.
func (t *nodeTable) find(path string) number {
	if path == "" || path == rootPath {
		return t.root
	}
	if path[0] != '/' {
		return 0
	}
	at := t.root
	for rest, more := path[1:], true; more && at != 0; {
		var name string
		name, rest, more = strings.Cut(rest, "/")
		at = t.child(at, name)
	}
	return at
}

// entries is the ACL of a node, shared.
func (t *nodeTable) entries(n *node) []sdk.ACL { return t.acls.at(n.acl).entries }

// data is that of a node, shared.
func (t *nodeTable) data(n *node) []byte {
	_, _, data := t.records.at(n.record)
	return data
}

// held is the version of its data that a node holds.
func (t *nodeTable) held(n *node) Version {
	_, encoded, data := t.records.at(n.record)
	r := parseRevision(encoded)
	return Version{Stamp: r.stamp(n), Number: r.version, Data: data}
}

// name is that of a node, shared.
func (t *nodeTable) name(n *node) string { return t.records.name(n.record) }

// path returns where a node stands.
func (t *nodeTable) path(at number) string {
	if at == t.root {
		return rootPath
	}
	return lent(t.spell(nil, at))
}

// spell writes the path of a node other than the root over room, which it may grow. It begins at the end, because a node may
// stand very deep.
func (t *nodeTable) spell(room []byte, at number) []byte {
	length := 0
	for n := t.at(at); n != t.at(t.root); n = t.at(n.parent) {
		length += 1 + len(t.name(n))
	}
	path := slices.Grow(room[:0], length)[:length]
	for n := t.at(at); length > 0; n = t.at(n.parent) {
		name := t.name(n)
		copy(path[length-len(name):], name)
		length -= 1 + len(name)
		path[length] = '/'
	}
	return path
}

// sortedByPath returns a set of nodes in ascending order of their paths. It never holds more than two paths.
func (t *nodeTable) sortedByPath(set map[number]struct{}) []number {
	nodes := slices.AppendSeq(make([]number, 0, len(set)), maps.Keys(set))
	slices.Sort(nodes) // nodes are often created in the order of their paths
	var x, y []byte
	slices.SortFunc(nodes, func(a, b number) int {
		if m, n := t.at(a), t.at(b); m.parent == n.parent {
			return strings.Compare(t.name(m), t.name(n))
		}
		x, y = t.spell(x, a), t.spell(y, b)
		return strings.Compare(lent(x), lent(y))
	})
	return nodes
}

// stamp gives a node the numbers of another one, except its revision.
func (t *nodeTable) stamp(at number, s *sdk.Stat) {
	n := t.at(at)
	n.czxid, n.ctime = s.Czxid, s.Ctime
	if created := int64(uint32(s.Cversion)); n.family != 0 || created != 0 || s.Pzxid != s.Czxid {
		f := t.household(n)
		f.creations, f.pzxid = created, s.Pzxid
	}
}

// setList gives a node another ACL.
func (t *nodeTable) setList(n *node, acl []sdk.ACL) {
	old := n.acl
	n.acl = t.acls.acquire(acl)
	t.grow(n, amount{meta: t.acls.at(n.acl).text - t.acls.at(old).text})
	t.acls.release(old)
}

// forget lets go of a node and of all it had.
func (t *nodeTable) forget(at number) {
	n := *t.at(at)
	t.drop(at)
	t.records.discard(n.record)
	t.acls.release(n.acl)
	if n.family != 0 {
		t.families.drop(n.family)
	}
}
