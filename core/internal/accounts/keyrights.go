package accounts

import (
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// keyPerms is the most that a role of keys grants. It changes no ACL.
const keyPerms = sdk.PermAll &^ sdk.PermAdmin

// IsOfKeys reports whether an account or a role of the table has an access.KeyName. A provider's user has a colon.
func IsOfKeys(name string) bool { return strings.Contains(name, "/") && !strings.Contains(name, ":") }

func isRootRole(role string) bool {
	_, name, _ := access.SplitKeyName(role)
	return name == access.RootName
}

// isFrontendOf reports whether the ID of an identity is that of access.KeysFrontend, for a root that has a path.
func isFrontendOf(id, path string) bool {
	if !strings.HasSuffix(id, "/") {
		return false
	}
	root, _, ok := access.SplitKeyName(id)
	return ok && sdk.Below(path, string(root))
}

// UserOfKeys returns the account to which a client of a root logs in with a name: one of that root if it counts.
func (t *Table) UserOfKeys(root sdk.KeyRoot, name string) string {
	if full := access.KeyName(root, name); t.Keys[root].Enabled && t.accounts[full] != nil {
		return full
	}
	return name
}

// addKeysOf adds what a role of keys grants to a reach.
func (t *Table) addKeysOf(role string, r *reach) {
	switch root, name, _ := access.SplitKeyName(role); {
	case !t.Keys[root].Enabled:
	case name == access.RootName:
		r.grants = append(r.grants, reachedGrant{path: string(root), perms: keyPerms, inSpace: true})
	case t.roles[role] != nil:
		for _, g := range t.roles[role].Ranges {
			r.keys = append(r.keys, sdk.KeyPerm{Root: root, Span: g.Span(), Perms: sdk.Perm(g.Perms)})
		}
	}
}

// keysOf returns the ranges of a client's roles, as far as the limit of its token allows them.
func (t *Table) keysOf(who []sdk.Identity) (keys []sdk.KeyPerm) {
	credentials := t.credentialsOf(who)
	for _, c := range credentials {
		keys = append(keys, t.reachOf(&c).keys...)
	}
	for _, c := range credentials {
		if l := c.limit(); l != nil {
			keys = within(keys, l.Grants)
		}
	}
	return keys
}

// within returns the parts of some ranges that lie in the subtrees of some grants.
func within(keys []sdk.KeyPerm, grants []access.Grant) (parts []sdk.KeyPerm) {
	for _, k := range keys {
		for _, g := range grants {
			spans := spansBelow(k.Root, g.Path)
			if key, ok := k.Root.Key(g.Path); ok {
				spans = append(spans, sdk.KeySpan{Start: key})
			}
			for _, span := range spans {
				if part, overlap := common(k.Span, span); overlap && k.Perms&sdk.Perm(g.Perms) != 0 {
					parts = append(parts, sdk.KeyPerm{Root: k.Root, Span: part, Perms: k.Perms & sdk.Perm(g.Perms)})
				}
			}
		}
	}
	return parts
}

const lowestKey = "\x00" // as the end of a span it means no end

// spansBelow returns the keys of a root whose nodes lie below a path.
func spansBelow(root sdk.KeyRoot, path string) []sdk.KeySpan {
	if key, ok := root.Key(path); ok {
		return []sdk.KeySpan{sdk.KeyPrefix(key + "/")}
	}
	switch {
	case sdk.Below(string(root), path):
		return []sdk.KeySpan{{Start: lowestKey, End: lowestKey}}
	case path == root.Parent("relative"): // the keys without a leading slash
		return []sdk.KeySpan{{Start: lowestKey, End: "/"}, {Start: "0", End: lowestKey}}
	}
	return nil
}

// common returns the keys that two spans have in common, and whether there are any.
func common(a, b sdk.KeySpan) (sdk.KeySpan, bool) {
	both := sdk.KeySpan{Start: max(a.Start, b.Start), End: min(a.End, b.End)} // a single key has the lowest end
	if both.End == lowestKey {
		both.End = max(a.End, b.End)
	}
	return both, a.Has(both.Start) && b.Has(both.Start)
}

// reachesBelow reports whether a range has a key whose node lies below a path.
func reachesBelow(k sdk.KeyPerm, path string) bool {
	return slices.ContainsFunc(spansBelow(k.Root, path), func(below sdk.KeySpan) bool {
		_, overlap := common(k.Span, below)
		return overlap
	})
}

// hasRanges reports whether ranges can give other rights at a path than below it.
func (t *Table) hasRanges(path string) bool {
	for root, state := range t.Keys {
		if state.Enabled && sdk.Below(path, string(root)) {
			return true
		}
	}
	return false
}

// holdsBelow reports whether a client has a permission at all nodes below a path in a space. No range gives that, because
// not every node is a key.
func (t *Table) holdsBelow(who []sdk.Identity, path string, perm sdk.Perm) bool {
	most, _ := t.rightsBy(who, path, false)
	return most&perm != 0
}

// decidingRange describes how a role of keys gives a permission at a path, or returns "".
func (t *Table) decidingRange(role string, perm sdk.Perm, path string) string {
	var r reach
	if t.addKeysOf(role, &r); len(r.grants) > 0 && sdk.Below(path, r.grants[0].path) && perm&keyPerms != 0 {
		return fmt.Sprintf("the role %s grants all keys", role)
	}
	for i := range r.keys {
		if sdk.KeyPermsAt(r.keys[i:i+1], path)&perm != 0 {
			return fmt.Sprintf("the role %s grants %v", role, t.roles[role].Ranges[i])
		}
	}
	return ""
}
