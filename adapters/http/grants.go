package http

import (
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/access/granted"
)

// grantsOf returns the subtrees that the roles of the caller let it read. A private parent does not hide them.
func grantsOf(c *call) (granted.Paths, error) {
	who, err := c.identities()
	if err != nil || credentialIn(who) == "" || sdk.IsSuper(who) {
		return nil, err
	}
	return granted.Read(func(r access.Request) (access.Reply, error) { return askAllPages(c, r) })
}

// askAllPages is askAccess, but returns all pages of a list of roles or spaces.
func askAllPages(c *call, request access.Request) (all access.Reply, _ error) {
	for {
		page, err := askAccess(c, request)
		page.Roles, page.Spaces = append(all.Roles, page.Roles...), append(all.Spaces, page.Spaces...)
		if err != nil || page.Next == "" {
			return page, err
		}
		all, request.After = page, page.Next
	}
}

// spaceAt returns the name of the innermost space that has a path, or "".
func spaceAt(spaces []access.Space, path string) string {
	var inner access.Space
	for _, space := range spaces {
		if sdk.Below(path, space.Path) && len(space.Path) > len(inner.Path) {
			inner = space
		}
	}
	return inner.Name
}
