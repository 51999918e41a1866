package protection

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Copied describes a node whose data gets to another path. ToACL is nil if the copy keeps the ACL.
type Copied struct {
	From, To       string
	FromACL, ToACL []sdk.ACL
}

// Readers says who can read copied data, and could not read its original. Each element is a sentence.
type Readers struct {
	Exposed  []string // the data loses the protection of an ACL or a space
	Warnings []string // other roles or accounts apply, as is usual when a change is promoted
}

// NewReaders compares who may read some nodes and their copies. The two sessions are equal within one cluster.
func NewReaders(ctx context.Context, from, to Session, copies []Copied) (r Readers, err error) {
	if len(copies) == 0 {
		return r, nil
	}
	before, err := readRights(ctx, from)
	after := before
	if err == nil && from != to {
		after, err = readRights(ctx, to)
		r.Warnings = append(r.Warnings, "the data gets to another cluster, whose own accounts and roles decide who can read it")
	}
	fromKeys, fromErr := isKey(ctx, from, copies[0].From)
	toKeys, toErr := isKey(ctx, to, copies[0].To)
	if err := cmp.Or(err, fromErr, toErr); err != nil {
		return r, err
	}
	told := make(map[string]bool)
	tell := func(list *[]string, who string, c Copied) { // once for each reader
		if !told[who] {
			told[who] = true
			*list = append(*list, fmt.Sprintf("the data of %s gets new readers at %s: %s", c.From, c.To, who))
		}
	}
	for _, c := range copies {
		for _, entry := range c.ToACL {
			if entry.Perms&sdk.PermRead != 0 && !Admits(c.FromACL, entry) {
				tell(&r.Exposed, entry.Scheme+":"+entry.Shown().ID, c)
			}
		}
		if toKeys && !fromKeys && after.spaceOf(c.To).Name == "" && !Admits(c.FromACL, sdk.OpenACL()[0]) {
			tell(&r.Exposed, "etcd's clients, which read keys regardless of ACLs", c)
		}
		switch space := before.spaceOf(c.From); {
		case space.Name == "": // only the ACL has protected the original
		case space.Name != after.spaceOf(c.To).Name:
			tell(&r.Exposed, "users outside the space "+space.Name, c)
		case from != to:
		case space.ForKeys || !before.caller.Admin && !slices.Contains(before.caller.Owns, space.Name):
			r.Warnings = []string{"the roles of the space " + space.Name + " may give the data new readers; this login cannot check that"}
		default:
			for _, role := range before.roles {
				if reads(role, c.To) && !reads(role, c.From) {
					tell(&r.Warnings, "the role "+role.Name, c)
				}
			}
		}
	}
	return r, nil
}

// isKey reports whether a path is below the root of etcd's keys.
func isKey(ctx context.Context, c Session, path string) (found bool, err error) {
	for i := 1; i < len(path) && !found && err == nil; i++ {
		if path[i] == '/' {
			err = ask(ctx, func(ctx context.Context) error {
				result, err := c.Do(ctx, sdk.Op{Kind: sdk.OpGetNode, Path: path[:i]})
				found = err == nil && result.Attributes.Revision != 0
				return err
			})
		}
	}
	return found, err
}

// Admits reports whether an ACL lets the identity of an entry read. If the server hides a digest, the user's name decides.
func Admits(acl []sdk.ACL, entry sdk.ACL) bool {
	return slices.ContainsFunc(acl, func(e sdk.ACL) bool {
		same := e.Identity == entry.Identity || e.Identity == entry.Masked() || e.Masked() == entry.Identity
		return e.Perms&sdk.PermRead != 0 && (e.Identity == sdk.Anyone || same)
	})
}

func reads(role access.Role, path string) bool {
	return slices.ContainsFunc(role.Grants, func(g access.Grant) bool { return sdk.Perm(g.Perms)&sdk.PermRead != 0 && sdk.Below(path, g.Path) })
}

// spaceOf returns the innermost space of a path, or the zero value.
func (r rights) spaceOf(path string) (found access.Space) {
	for _, space := range r.spaces {
		if sdk.Below(path, space.Path) && len(space.Path) > len(found.Path) {
			found = space
		}
	}
	return found
}

// LeftBehind names the spaces, quotas, rules and roles that stay when the nodes at paths move. The first path is their root.
func LeftBehind(ctx context.Context, c Session, paths []string, moved func(path string) string) (names []string, err error) {
	s, err := readSettings(ctx, c, paths)
	if err != nil {
		return nil, err
	}
	for _, g := range s.guards() {
		if g.Kind != kindRule && g.Kind != kindEncryption && !sdk.Below(moved(paths[0]), g.Path) {
			names = append(names, g.String())
		}
	}
	for name := range s.rules {
		if i := slices.IndexFunc(paths, func(path string) bool { return s.enforces(name, path) && !s.enforces(name, moved(path)) }); i >= 0 {
			names = append(names, Guard{Kind: kindRule, Name: name, Path: paths[i]}.String())
		}
	}
	r, err := readRights(ctx, c)
	for _, role := range r.roles {
		for _, g := range role.Grants {
			if sdk.Below(g.Path, paths[0]) || sdk.Below(paths[0], g.Path) && !sdk.Below(moved(paths[0]), g.Path) {
				names = append(names, fmt.Sprintf("the grant %s:%s of the role %s", g.Path, g.Perms, role.Name))
			}
		}
	}
	slices.Sort(names)
	return names, err
}

// rights holds the spaces and roles that a client may see.
type rights struct {
	caller access.Caller
	spaces []access.Space
	roles  []access.Role
}

func readRights(ctx context.Context, c Session) (r rights, err error) {
	err = ask(ctx, func(ctx context.Context) (err error) {
		if r.caller, r.spaces, err = listSpaces(ctx, c); err != nil || len(r.spaces) == 0 {
			return err
		}
		reply, err := access.Do(ctx, c, access.Request{Do: access.ListRoles})
		r.roles = reply.Roles
		return err
	})
	return r, err
}
