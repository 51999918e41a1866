package tree

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// searchWork limits one step of a UserSearch: its nodes, entries of ACLs and bytes of paths together.
const searchWork = 1 << 16

// UserSearch finds the nodes whose ACL has an entry sasl:User. Between two steps the tree may be written, or be another one.
// The search finds every node that stays meanwhile.
type UserSearch struct {
	User string

	tree *Tree
	next number
}

// Step returns the paths of some more of these nodes, and reports whether the search has ended.
func (s *UserSearch) Step(t *Tree) (paths []string, done bool) {
	if !NamesUser(t, s.User) {
		return nil, true
	}
	if s.tree != t {
		s.tree, s.next = t, 1
	}
	nodes, list, names := &t.nodes, number(0), false // the last ACL, and whether it names the user
	for work := 0; s.next < nodes.next && work < searchWork; s.next++ {
		work++
		n := nodes.at(s.next)
		if n.acl == 0 { // a free place
			continue
		}
		if n.acl != list {
			list, names = n.acl, s.IsIn(nodes.entries(n))
			work += len(nodes.entries(n))
		}
		if names && (s.next == nodes.root || nodes.child(n.parent, nodes.name(n)) == s.next) { // an image keeps deleted nodes
			paths = append(paths, nodes.path(s.next))
			work += len(paths[len(paths)-1])
		}
	}
	return paths, s.next >= nodes.next
}

// IsIn reports whether an ACL names the user.
func (s *UserSearch) IsIn(acl []sdk.ACL) bool {
	return slices.ContainsFunc(acl, func(entry sdk.ACL) bool { return entry.Scheme == schemeSASL && entry.ID == s.User })
}
