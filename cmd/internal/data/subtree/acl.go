package subtree

import (
	"slices"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// planACL adds the steps that change the ACL of a node, and returns the ACL that it has while the other steps are made. That
// one lets the client make them. While the data is replaced, it admits only readers of both the old and the new data.
func (p *Plan) planACL(n *pair) []sdk.ACL {
	final := n.finalACL()
	if final == nil {
		return nil
	}
	working := final
	switch {
	case n.isNew():
	case sameACL(n.live.ACL, final):
		if HidesHashes(n.live.ACL) {
			p.warn("the server hides the passwords in the ACL of %s, so they may differ from those of the copy", n.path)
		}
		if !p.access.permits(final, sdk.PermAdmin) {
			return final // the server decides
		}
	case n.change == set && !readersWithin(final, n.live.ACL):
		working = sharedReaders(n.live.ACL, final)
	}
	n.narrowed = working
	needs := n.needs
	if !slices.Equal(working, final) {
		needs |= sdk.PermAdmin
	}
	if unchanged := !n.isNew() && slices.Equal(working, n.live.ACL) && !p.access.permits(working, sdk.PermAdmin); !unchanged {
		if len(working) == 0 || !p.access.permits(working, needs) {
			working = p.access.widened(working, needs)
		}
	}
	if !n.isNew() && !sameACL(n.live.ACL, working) {
		step := aclStep(n, working)
		if p.guards != noGuards {
			step.ops[0].Version = n.live.Stat.Aversion
		}
		p.opening = append(p.opening, step)
	}
	if !slices.Equal(working, final) {
		p.closing = append(p.closing, aclStep(n, final))
	}
	return working
}

// finalACL returns the ACL that the node has at the end, or nil if the plan must not touch it.
func (p *pair) finalACL() []sdk.ACL {
	switch {
	case p.change == remove:
		return p.live.ACL
	case p.copied == nil, !p.isNew() && (p.copied.Above || p.copied.ACL == nil):
		return nil
	case p.copied.ACL != nil:
		return p.copied.ACL
	case p.live != nil:
		return p.live.ACL
	}
	return nil // a put creates it
}

// sees has the permissions with which a client can read a node: an administrator can give itself the other one.
const sees = sdk.PermRead | sdk.PermAdmin

// readersWithin reports whether each client that sees a node with the first ACL sees it with the second too.
func readersWithin(first, second []sdk.ACL) bool {
	return !slices.ContainsFunc(first, func(entry sdk.ACL) bool { return isNewReader(entry, second) })
}

func isNewReader(entry sdk.ACL, before []sdk.ACL) bool {
	return entry.Perms&sees != 0 && !tree.Permits(before, []sdk.Identity{entry.Identity}, sees)
}

// sharedReaders returns the live ACL without the readers that the final one lacks.
func sharedReaders(live, final []sdk.ACL) []sdk.ACL {
	return slices.DeleteFunc(slices.Clone(live), func(entry sdk.ACL) bool { return isNewReader(entry, final) })
}

func aclStep(n *pair, acl []sdk.ACL) Step {
	return Step{Do: "acl", Path: n.path, node: n, ops: []sdk.Op{{Kind: sdk.OpSetACL, Path: n.path, ACL: acl, Version: sdk.AnyVersion}}}
}
