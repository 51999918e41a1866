// Package granted walks and searches the tree, and finds the subtrees that a client's roles
// let it read. A walk needs those subtrees, because a space can lie below a node that its own team may not list.
package granted

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Paths holds the sorted roots of some subtrees. A root may be missing, and its ACL may refuse the client.
type Paths []string

// Read returns the paths of the client's grants with the permission read, and those of the spaces below them. It leaves out
// what the limit of a token forbids. The function ask sends a request as the client, and returns all pages of the reply.
func Read(ask func(access.Request) (access.Reply, error)) (Paths, error) {
	self, err := ask(access.Request{Do: access.Self})
	if err != nil || self.Caller == nil || len(self.Caller.Accounts) == 0 {
		return nil, err
	}
	roles, err := ask(access.Request{Do: access.ListRoles})
	if err != nil {
		return nil, err
	}
	spaces, err := ask(access.Request{Do: access.ListSpaces})
	if err != nil {
		return nil, err
	}
	var ofRoles Paths
	for _, role := range roles.Roles {
		if slices.Contains(self.Caller.Roles, role.Name) {
			ofRoles = append(ofRoles, readable(role.Grants)...)
		}
	}
	paths := slices.Clone(ofRoles)
	for _, space := range spaces.Spaces {
		if ofRoles.cover(space.Path) {
			paths = append(paths, space.Path)
		}
	}
	if token := self.Caller.Token; token != nil && token.Limit != nil {
		limit := readable(token.Limit.Grants)
		paths = append(slices.DeleteFunc(paths, func(path string) bool { return !limit.cover(path) }), limit...)
	}
	slices.Sort(paths)
	return slices.Compact(paths), nil
}

func readable(grants []access.Grant) (paths Paths) {
	for _, grant := range grants {
		if sdk.Perm(grant.Perms)&sdk.PermRead != 0 {
			paths = append(paths, grant.Path)
		}
	}
	return paths
}

// cover reports whether a path lies in one of the subtrees.
func (p Paths) cover(path string) bool {
	return slices.ContainsFunc(p, func(root string) bool { return sdk.Below(path, root) })
}

// Has reports whether a path is one of the roots.
func (p Paths) Has(path string) bool {
	_, found := slices.BinarySearch(p, path)
	return found
}

// Below returns the roots below a node, without that node. The result shares its memory with p.
func (p Paths) Below(parent string) Paths {
	stem := strings.TrimSuffix(parent, "/")
	from, _ := slices.BinarySearch(p, stem+"/\x00")
	to, _ := slices.BinarySearch(p, stem+"0") // the byte after the slash
	return p[from:to:to]
}

// Children returns the sorted names of a node's children that are roots or lead to some.
func (p Paths) Children(parent string) (names []string) {
	for _, path := range p.Below(parent) {
		name, _, _ := strings.Cut(strings.TrimPrefix(path[len(parent):], "/"), "/")
		names = append(names, name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
