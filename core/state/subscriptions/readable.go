package subscriptions

import (
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/sdk"
)

// readable has the rights of a reader in a form that its subscriptions search, so that no subscription walks all spaces.
type readable struct {
	sdk.Rights
	permsOf map[string]sdk.Perm // Subtrees, by path
	spaces  []string            // of which the reader may read a part; sorted

	comparedTo *readable
	gained     []string // the subtrees that comparedTo could not read; sorted
}

// rightsCache computes the rights of each reader once, for one version of the accounts.
type rightsCache struct {
	table    *accounts.Table
	spaces   []string
	ofReader map[string]*readable
}

func newRightsCache(table *accounts.Table) *rightsCache {
	c := &rightsCache{table: table, ofReader: map[string]*readable{}}
	for _, space := range table.Spaces() {
		c.spaces = append(c.spaces, space.Path)
	}
	return c
}

// of returns the rights of a reader, which are empty without an account.
func (c *rightsCache) of(reader *accounts.Reader) *readable {
	if reader.Account == "" {
		return &readable{}
	}
	key := fmt.Sprintf("%#v", *reader)
	if c.ofReader[key] == nil {
		c.ofReader[key] = c.index(reader.Rights(c.table))
	}
	return c.ofReader[key]
}

func (c *rightsCache) index(rights sdk.Rights) *readable {
	r := &readable{Rights: rights, permsOf: make(map[string]sdk.Perm, len(rights.Subtrees))}
	if len(rights.Subtrees) == 0 {
		return r
	}
	for _, subtree := range rights.Subtrees {
		r.permsOf[subtree.Path] = subtree.Perms
		if space := c.table.SpaceOf(subtree.Path); space != nil && subtree.Perms&sdk.PermRead != 0 {
			r.spaces = append(r.spaces, space.Path)
		}
	}
	for _, space := range c.spaces { // the rights do not list a space in which they equal those above it
		if r.mayRead(space) {
			r.spaces = append(r.spaces, space)
		}
	}
	slices.Sort(r.spaces)
	return r
}

// mayRead reports whether Rights.At allows reading a node.
func (r *readable) mayRead(path string) bool {
	for above := path; above != ""; above, _ = sdk.SplitPath(above) {
		if perms, listed := r.permsOf[above]; listed {
			return (perms|sdk.KeyPermsAt(r.Keys, path))&sdk.PermRead != 0
		}
	}
	return true
}

// exceeds reports whether the rights allow reading a node in some subtrees that earlier rights did not.
func (r *readable) exceeds(was *readable, roots []string) bool {
	if len(r.Subtrees) == 0 {
		return false
	}
	gainedAt := func(path string) bool { return r.mayRead(path) && !was.mayRead(path) }
	if r.comparedTo != was {
		r.comparedTo = was
		r.gained = nil
		for _, subtree := range slices.Concat(r.Subtrees, was.Subtrees) {
			if gainedAt(subtree.Path) {
				r.gained = append(r.gained, subtree.Path)
			}
		}
		slices.Sort(r.gained)
	}
	gainedIn := func(root string) bool { return gainedAt(root) || len(below(r.gained, root)) > 0 }
	gainedKeys := func(k sdk.KeyPerm) bool {
		return k.Perms&sdk.PermRead != 0 && overlaps(string(k.Root), roots) && !slices.Contains(was.Keys, k)
	}
	return r.Admin && !was.Admin || slices.ContainsFunc(roots, gainedIn) || slices.ContainsFunc(r.Keys, gainedKeys)
}

// below returns those of some sorted paths that lie below a root. The result has the root itself only if that is "/".
func below(paths []string, root string) []string {
	root = strings.TrimSuffix(root, "/")
	first, _ := slices.BinarySearch(paths, root+"/")
	end, _ := slices.BinarySearch(paths, root+"0") // the character after the slash
	return paths[first:end]
}

// overlaps reports whether the subtree at a path shares nodes with one of some subtrees.
func overlaps(path string, roots []string) bool {
	return slices.ContainsFunc(roots, func(root string) bool { return sdk.Below(path, root) || sdk.Below(root, path) })
}
