package tree

import (
	"iter"
	"slices"
	"strings"
)

// EndSession deletes the ephemerals of a session, in ascending order of their paths, and appends what it did to dst.
func (t *Tree) EndSession(at Stamp, session int64, dst []Effect) []Effect {
	w := begin(t, at, Actor{}, dst)
	for _, node := range t.nodes.sortedByPath(t.owners.of(session)) {
		w.remove(t.nodes.path(node), node)
	}
	return w.settle()
}

// Ephemerals lists the paths of the session's ephemerals in ascending order, nil when there are none.
func (t *Tree) Ephemerals(session int64) []string {
	owned := t.Owned(session)
	if len(owned) == 0 {
		return nil
	}
	paths := t.OwnedPaths(make([]string, 0, len(owned)), session, owned)
	slices.Sort(paths)
	return paths
}

// EachEphemeral yields the paths of Ephemerals one at a time.
func EachEphemeral(t *Tree, session int64) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, node := range t.nodes.sortedByPath(t.owners.of(session)) {
			if !yield(t.nodes.path(node)) {
				return
			}
		}
	}
}

// Owned is a node that was an ephemeral of a session when it was asked for.
type Owned number

// Owned lists the session's ephemerals in any order. That is quick; their paths are not, see OwnedPaths.
func (t *Tree) Owned(session int64) []Owned {
	nodes := t.owners.of(session)
	if nodes == nil {
		return nil
	}
	owned := make([]Owned, 0, len(nodes))
	for node := range nodes {
		owned = append(owned, Owned(node))
	}
	return owned
}

// OwnedPaths appends to dst the paths of those nodes that are ephemerals of the session by now.
func (t *Tree) OwnedPaths(dst []string, session int64, owned []Owned) []string {
	nodes := t.owners.of(session)
	for _, node := range owned {
		if _, ok := nodes[number(node)]; ok {
			dst = append(dst, t.nodes.path(number(node)))
		}
	}
	return dst
}

// EphemeralCount is how many ephemerals there are, of all sessions.
func (t *Tree) EphemeralCount() int64 { return t.owners.count }

// EphemeralsBelow lists the paths of the session's ephemerals that begin with prefix, in ascending order; all of them when
// prefix is blank or "/". The prefix is of the text: "/a" is one of "/ab".
func (t *Tree) EphemeralsBelow(session int64, prefix string) []string {
	paths := t.Ephemerals(session)
	if trimmed := strings.TrimSpace(prefix); trimmed == "" || trimmed == rootPath {
		return paths
	}
	return slices.DeleteFunc(paths, func(path string) bool { return !strings.HasPrefix(path, prefix) })
}

// Owners returns the sessions that have ephemeral nodes, in ascending order.
func (t *Tree) Owners() (sessions []int64) {
	for id := range t.owners.byID {
		if len(t.owners.of(id)) > 0 {
			sessions = append(sessions, id)
		}
	}
	slices.Sort(sessions)
	return sessions
}

// ownerTable holds the sessions that have ephemerals.
type ownerTable struct {
	owners pages[owner]
	byID   map[int64]number
	count  int64 // of the nodes that are owned
}

// owner is a session. It exists while a node has its number, be it one that is gone and still remembered.
type owner struct {
	id    int64
	uses  int64
	nodes map[number]struct{} // that are there
}

// session is the id of a session by its number, 0 for none.
func (o *ownerTable) session(n number) int64 {
	if n == 0 {
		return 0
	}
	return o.owners.at(n).id
}

// acquire counts one more node that has the number of the session, which it returns: 0 for session 0.
func (o *ownerTable) acquire(id int64) number {
	if id == 0 {
		return 0
	}
	n, ok := o.byID[id]
	if !ok {
		n = o.owners.put()
		o.byID[id] = n
		*o.owners.at(n) = owner{id: id, nodes: map[number]struct{}{}}
	}
	o.owners.at(n).uses++
	return n
}

// release counts one node less.
func (o *ownerTable) release(n number) {
	if n == 0 {
		return
	}
	if owner := o.owners.at(n); owner.uses > 1 {
		owner.uses--
		return
	}
	delete(o.byID, o.owners.at(n).id)
	o.owners.drop(n)
}

// own enters a node under its owner, if it has one.
func (o *ownerTable) own(n, node number) {
	if n != 0 {
		o.owners.at(n).nodes[node] = struct{}{}
		o.count++
	}
}

// disown is the opposite of own.
func (o *ownerTable) disown(n, node number) {
	if n != 0 {
		delete(o.owners.at(n).nodes, node)
		o.count--
	}
}

// of returns the ephemeral nodes of a session.
func (o *ownerTable) of(session int64) map[number]struct{} {
	if n := o.byID[session]; n != 0 {
		return o.owners.at(n).nodes
	}
	return nil
}
