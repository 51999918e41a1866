package tree

import "iter"

// Held tells about the nodes that end with a session or a lease. It only reads.
type Held struct{ Tree *Tree }

// Count returns the number of all such nodes.
func (h Held) Count() int {
	return int(h.Tree.owners.count) + len(h.Tree.holders.byNode) - h.Tree.holders.left
}

// BySession returns the number of a session's nodes.
func (h Held) BySession(id int64) int { return len(h.Tree.owners.of(id)) }

// ByLease returns the number of a lease's nodes.
func (h Held) ByLease(id int64) int { return len(h.Tree.holders.byLease[id]) }

// Lease returns the lease to which the node at a path is attached, or 0.
func (h Held) Lease(path string) int64 { return h.Tree.holders.of(h.Tree.nodes.find(path)) }

// Paths yields the nodes of the sessions and leases that have more than a number of them, in any order.
func (h Held) Paths(above int) iter.Seq[string] {
	return func(yield func(string) bool) {
		each := func(nodes map[number]struct{}) bool {
			for node := range nodes {
				if !yield(h.Tree.nodes.path(node)) {
					return false
				}
			}
			return true
		}
		for id := range h.Tree.owners.byID {
			if nodes := h.Tree.owners.of(id); len(nodes) > above && !each(nodes) {
				return
			}
		}
		for _, nodes := range h.Tree.holders.byLease {
			if len(nodes) > above && !each(nodes) {
				return
			}
		}
	}
}
