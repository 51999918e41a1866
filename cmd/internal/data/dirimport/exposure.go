package dirimport

import (
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/protection"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
)

// restoredCopies describes who may read the nodes of a restore before and after it, for the check for new readers.
func (im *Import) restoredCopies(pairs []*pair) (copies []protection.Copied) {
	for _, n := range pairs {
		c := protection.Copied{From: n.path, To: n.path, FromACL: n.record.ACL, ToACL: n.laterACL(), Empty: len(n.record.Data) == 0}
		if n.byPut {
			c.ToACL = n.model.laterACL()
		}
		final := n.finalACL()
		opens := final != nil && n.live != nil && !n.record.Provisional && !readersWithin(final, n.live.ACL)
		switch {
		case opens && (im.Restore.Exact || subtree.SameData(n.live.Data, n.record.Data)): // a file may publish new data
			c.FromACL = n.live.ACL
			c.Empty = c.Empty && !im.Restore.Exact // the names of its children, and the ACL that they inherit, are at stake
		case n.do == "", n.record.Above && c.Empty:
			continue
		case n.record.ACL == nil: // the original was open, or the user has left its ACL out
			c.FromACL = sdk.OpenACL()
		case n.do == create:
			c.FromACL = n.withoutRevokedReaders()
		}
		if len(im.Restore.Guards) > 0 || !slices.Equal(c.FromACL, c.ToACL) { // otherwise the check can find nothing
			copies = append(copies, c)
		}
	}
	return copies
}

// withoutRevokedReaders returns the ACL of a missing node's record, without the readers that the nearest existing node above
// it has lost since the record was made. The user who closed that node would have closed the missing node too.
func (p *pair) withoutRevokedReaders() []sdk.ACL {
	above := p.parent
	for above != nil && (above.do == create || above.record.Provisional) {
		above = above.parent
	}
	if above == nil || above.presentACL() == nil || above.record.Implied {
		return p.record.ACL
	}
	isRevoked := func(entry sdk.ACL) bool {
		wasReader := func(old sdk.ACL) bool { return old.Identity == entry.Identity && old.Perms&sdk.PermRead != 0 }
		return slices.ContainsFunc(above.record.ACL, wasReader) && !protection.Admits(above.presentACL(), entry)
	}
	if !slices.ContainsFunc(p.record.ACL, isRevoked) {
		return p.record.ACL
	}
	return slices.DeleteFunc(slices.Clone(p.record.ACL), isRevoked)
}

// warnOfOpenACLs warns of what a restore allows to every client without giving data new readers.
func (im *Import) warnOfOpenACLs(plan *Plan, pairs []*pair) {
	r := im.Restore
	if i := slices.IndexFunc(pairs, func(p *pair) bool { return p.path == r.Root }); i >= 0 {
		plan.warnOfOpenParent(pairs[i])
	}
	if r.Root == "" && r.ACL == nil {
		plan.warnOfOpenNodes(pairs)
	}
}

// warnOfOpenNodes adds a first warning if new nodes allow every client more than their parents do. It leaves out a parent
// whose ACL is from the file, because the original is so too.
func (p *Plan) warnOfOpenNodes(pairs []*pair) {
	open := slices.DeleteFunc(slices.Clone(pairs), func(n *pair) bool {
		if n.do != create || n.parent == nil || n.byPut || !n.parent.record.Above && n.parent.finalACL() != nil {
			return true
		}
		return protection.PublicPerms(n.finalACL())&^protection.PublicPerms(n.parent.laterACL()) == 0
	})
	if len(open) == 0 {
		return
	}
	text := fmt.Sprintf("%s is more open than its parent: it allows every client what %s does not", open[0].path, open[0].parent.path)
	if len(open) == 2 {
		text += " (and 1 other node like it)"
	} else if len(open) > 2 {
		text += fmt.Sprintf(" (and %d other nodes like it)", len(open)-1)
	}
	p.Notices = slices.Insert(p.Notices, 0, text)
}

// warnOfOpenParent warns if every client can delete the root of a subtree from a backup, and could not before.
func (p *Plan) warnOfOpenParent(root *pair) {
	if root.parent == nil || root.parent.record.ACL == nil {
		return
	}
	if (protection.PublicPerms(root.parent.laterACL())&^protection.PublicPerms(root.parent.record.ACL))&sdk.PermDelete != 0 {
		p.warn("%s keeps its ACL, which lets every client delete %s; that in the backup did not", root.parent.path, root.path)
	}
}
