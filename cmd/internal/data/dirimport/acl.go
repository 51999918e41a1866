package dirimport

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/access/acltext"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// planACL adds the changes of a node's ACL, and returns the ACL that the node has during the other changes. That ACL lets
// the client make them. While the data is replaced, it admits only readers of both the old and the new data.
func (im *Import) planACL(plan *Plan, n *pair) []sdk.ACL {
	final, client := n.finalACL(), plan.access
	if final == nil {
		return nil
	}
	working := final
	switch {
	case n.isNew():
	case sameACL(n.live.ACL, final):
		if subtree.HidesHashes(n.live.ACL) {
			plan.warn("the server hides the passwords in the ACL of %s, so they may differ from those of the copy", n.path)
		}
		if !client.Permits(final, sdk.PermAdmin) {
			return final // the server decides
		}
	case n.do == set && !readersWithin(final, n.live.ACL):
		working = sharedReaders(n.live.ACL, final)
	}
	n.narrowed = working
	needs := n.needs
	if !slices.Equal(working, final) {
		needs |= sdk.PermAdmin
	}
	if unchanged := !n.isNew() && slices.Equal(working, n.live.ACL) && !client.Permits(working, sdk.PermAdmin); !unchanged {
		if len(working) == 0 || !client.Permits(working, needs) {
			working = client.Widened(working, needs)
		}
	}
	if !n.isNew() && !sameACL(n.live.ACL, working) {
		c := aclChange(n, working)
		if im.guardsRecords() {
			c.fixed[0].Version = n.live.Stat.Aversion
		}
		plan.opening = append(plan.opening, c)
	}
	if !slices.Equal(working, final) {
		plan.closing = append(plan.closing, aclChange(n, final))
	}
	return working
}

// finalACL returns the ACL that the node has at the end, or nil if the plan must not touch it.
func (p *pair) finalACL() []sdk.ACL {
	switch {
	case p.do == remove:
		return p.live.ACL
	case p.record == nil, !p.isNew() && (p.record.Above || p.record.ACL == nil):
		return nil
	case p.record.ACL != nil:
		return p.record.ACL
	case p.live != nil:
		return p.live.ACL
	}
	return p.inherited // nil if a put creates the node
}

// laterACL returns the ACL that a node has after the plan, or nil if the client may not read it.
func (p *pair) laterACL() []sdk.ACL {
	if acl := p.finalACL(); acl != nil {
		return acl
	}
	return p.presentACL()
}

// presentACL returns the ACL that a node has before the plan, or nil if the client may not read it.
func (p *pair) presentACL() []sdk.ACL {
	if p.live == nil {
		return p.hiddenACL
	}
	return p.live.ACL
}

// sameACL reports whether the ACL that a server shows is that of a record. A hash that the server hides counts as equal.
func sameACL(live, recorded []sdk.ACL) bool {
	return slices.EqualFunc(live, recorded, func(l, r sdk.ACL) bool {
		return l.Perms == r.Perms && (l.Identity == r.Identity || l.Identity == r.Masked())
	})
}

// sees has the permissions with which a client can read a node: an administrator can give itself the permission to read.
const sees = sdk.PermRead | sdk.PermAdmin

// readersWithin reports whether each client that sees a node with the first ACL sees it with the second too.
func readersWithin(first, second []sdk.ACL) bool {
	return !slices.ContainsFunc(first, func(entry sdk.ACL) bool { return isNewReader(entry, second) })
}

func isNewReader(entry sdk.ACL, before []sdk.ACL) bool {
	return entry.Perms&sees != 0 && !tree.Permits(before, []sdk.Identity{entry.Identity}, sees)
}

// sharedReaders returns the live ACL without the readers that the final ACL lacks.
func sharedReaders(live, final []sdk.ACL) []sdk.ACL {
	return slices.DeleteFunc(slices.Clone(live), func(entry sdk.ACL) bool { return isNewReader(entry, final) })
}

func aclChange(n *pair, acl []sdk.ACL) *Change {
	return &Change{Do: setACL, Path: n.path, node: n, fixed: []sdk.Op{{Kind: sdk.OpSetACL, Path: n.path, ACL: acl, Version: sdk.AnyVersion}}}
}

func maskedACL(acl []sdk.ACL) string {
	masked := make([]sdk.ACL, len(acl))
	for i, entry := range acl {
		masked[i] = sdk.ACL{Perms: entry.Perms, Identity: entry.Masked()}
	}
	return strings.Join(acltext.Format(masked), ",")
}
