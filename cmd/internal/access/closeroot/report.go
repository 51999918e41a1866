package closeroot

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Report says what Run has changed, or would change.
type Report struct {
	RootWasOpen bool    `json:"root_was_open"`
	Closed      []Group `json:"closed"`   // the nodes that have inherited the ACL
	Public      []Group `json:"public"`   // the nodes that everyone can still read, because they have their own ACLs
	Writable    []Group `json:"writable"` // the nodes whose data, children or ACL everyone can still change

	// Lost has the permissions that clients lose unless an ACL names them. It is empty if only the root changes, has no data,
	// and was read-only, because every client can still list the root.
	Lost     access.Perms `json:"lost"`
	Accounts []string     `json:"accounts"` // those that lose a permission
}

// Group counts some nodes at or below a child of the root.
type Group struct {
	Path  string `json:"path"`
	Nodes int    `json:"nodes"`
	First string `json:"first"` // the path of one of the highest nodes
}

// groups holds groups by their paths.
type groups map[string]Group

func (all *groups) add(path string) {
	if *all == nil {
		*all = make(groups)
	}
	top, _, _ := strings.Cut(path[1:], "/")
	group, exists := (*all)[top]
	if !exists {
		group = Group{Path: "/" + top, First: path}
	}
	group.Nodes++
	(*all)[top] = group
}

func (all groups) sorted() []Group {
	list := []Group{}
	for _, top := range slices.Sorted(maps.Keys(all)) {
		list = append(list, all[top])
	}
	return list
}

// tally collects the results of walks.
type tally struct {
	closed, public groups
	writable       groups
	rootWasOpen    bool
	lost           sdk.Perm
	newACLs        [][]sdk.ACL // without duplicates
	refused        []error
}

func (t *tally) add(n *node) {
	switch {
	case n.refusal != nil:
		t.refused = append(t.refused, n.refusal)
	case n.newACL != nil:
		t.closed.add(n.path)
		t.addLoss(n.newACL, sdk.PermRead)
	case n.public&sdk.PermRead != 0:
		t.public.add(n.path)
	}
	if n.public&^sdk.PermRead != 0 {
		t.writable.add(n.path)
	}
}

func (t *tally) addRoot(acl []sdk.ACL, stat sdk.Stat) {
	t.rootWasOpen = true
	if perms := publicPerms(acl); perms != sdk.PermRead || stat.DataLength > 0 {
		t.addLoss(closed(acl), perms)
	}
}

func (t *tally) addLoss(acl []sdk.ACL, perms sdk.Perm) {
	t.lost |= perms
	if !slices.ContainsFunc(t.newACLs, func(known []sdk.ACL) bool { return slices.Equal(known, acl) }) {
		t.newACLs = append(t.newACLs, acl)
	}
}

// refusals returns an error if a validator has refused an ACL.
func (t *tally) refusals() error {
	if len(t.refused) == 0 {
		return nil
	}
	return fmt.Errorf("validators have refused %d of the new ACLs; the first refusal is: %w", len(t.refused), t.refused[0])
}

func (t *tally) report(accounts []access.Account) *Report {
	r := &Report{
		RootWasOpen: t.rootWasOpen, Closed: t.closed.sorted(), Public: t.public.sorted(), Writable: t.writable.sorted(),
		Lost: access.Perms(t.lost), Accounts: []string{},
	}
	for _, account := range accounts {
		if slices.ContainsFunc(t.newACLs, func(acl []sdk.ACL) bool { return Lacks(account, acl, t.lost) }) {
			r.Accounts = append(r.Accounts, account.Name)
		}
	}
	return r
}

// Lacks reports whether an ACL outside spaces refuses an account one of the permissions. It reports false for etcd's users,
// because only their roles decide about their keys.
func Lacks(account access.Account, acl []sdk.ACL, perms sdk.Perm) bool {
	if slices.Contains(account.Roles, access.AdminRole) || strings.Contains(account.Name, "/") {
		return false
	}
	who := []sdk.Identity{{Scheme: sdk.SchemeSASL, ID: account.Name}}
	for perm := sdk.Perm(1); perm <= perms; perm <<= 1 {
		if perms&perm != 0 && !tree.Permits(acl, who, perm) {
			return true
		}
	}
	return false
}
