package admit

import (
	"slices"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// namedPath returns the path that a denial tells its reader. The name of a policy's node contains another path.
func (r *Record) namedPath() string {
	if r.Subject != "" && parent(r.Denial.Path) == history.PoliciesRoot {
		return r.Subject
	}
	return r.Denial.Path
}

// aclOfPath returns the ACL of the node that a denial names, or of its nearest ancestor if it is missing. It returns the
// open ACL if every client may read that node. The caller does not hold the state.
func (d *Door) aclOfPath(r *Record) []sdk.ACL {
	for path := r.namedPath(); path != ""; path, _ = sdk.SplitPath(path) {
		node, acl := d.nodes.GetWithACL(path)
		switch {
		case !node.Present:
		case mayRead(nil, acl):
			return sdk.OpenACL()
		case len(acl) > maxRecordEntries:
			return acl[:maxRecordEntries:maxRecordEntries]
		default:
			return acl
		}
	}
	return sdk.OpenACL()
}

// showsPath reports whether ACLs let a client know the path of a denial: it could read the node then, and can now. The
// writer, the owners of the space and those with the right rules know the path anyway.
func (d *Door) showsPath(r *Record, who []sdk.Identity) (shows bool) {
	if sdk.IsSuper(who) || r.writtenBy(who) {
		return true
	}
	path, now := r.namedPath(), d.aclOfPath(r)
	d.roles.ViewAccounts(func(t *accounts.Table) {
		space := t.SpaceOf(path)
		shows = r.showedPath(t, who) && t.Permits(now, who, path, sdk.PermRead) ||
			t.HasRight(who, access.RightRules) || space != nil && slices.Contains(t.Caller(who).Owns, space.Name)
	})
	return shows
}

// showedPath reports whether ACLs let a client read the node of a denial at that time. A record of 0.10.0 has that
// node's ACL only among the ACLs of its reason.
func (r *Record) showedPath(t *accounts.Table, who []sdk.Identity) bool {
	if r.PathACL == nil {
		return r.showedReason(who)
	}
	return t.Permits(r.PathACL, who, r.namedPath(), sdk.PermRead)
}
