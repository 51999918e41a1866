package protection

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Copied describes a node whose data gets to another place, or gets another ACL.
type Copied struct {
	From, To       string
	FromACL, ToACL []sdk.ACL // ToACL is nil if the client may not see it
	Empty          bool      // the node has no data to expose
	Moved          bool      // the copy replaces the original
}

// Readers says who can read copied data, and could not read its original. Each element is a sentence.
type Readers struct {
	Exposed  []string // the data loses the protection of an ACL or a space
	Warnings []string // other roles or accounts apply, as is usual when a change is promoted
}

// AllowFlag is the flag with which every command accepts new readers.
const AllowFlag = "--allow-new-readers"

// Refusal returns an error if data is exposed and the user has not allowed that. option names the way to allow it.
func (r Readers) Refusal(allowed bool, option string) error {
	if allowed || len(r.Exposed) == 0 {
		return nil
	}
	return NewReadersError(fmt.Sprintf("%s; %s accepts that", strings.Join(r.Exposed[:min(len(r.Exposed), 5)], "; "), option))
}

// NewReadersError is the text of a refusal to expose data.
type NewReadersError string

// Error returns the text.
func (e NewReadersError) Error() string { return string(e) }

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
	if err != nil {
		return r, err
	}
	return r.compare(ctx, from, to, before, after, copies)
}

// compare adds the new readers of copies. from is nil for the nodes of a file, which keep their paths.
func (r Readers) compare(ctx context.Context, from, to Session, before, after rights, copies []Copied) (Readers, error) {
	fromKeys, toKeys := keyRoots{c: from, nodes: map[string]ancestor{}}, keyRoots{c: to, nodes: map[string]ancestor{}}
	const etcdClients, unchecked, noKey = "etcd's clients, some of which ignore ACLs", "unchecked", "no key"
	told := make(map[string]bool)
	tell := func(list *[]string, who string, c Copied) { // once for each reader
		if !told[who] {
			told[who] = true
			place := strings.TrimSuffix(" at "+c.To, " at "+c.From)
			*list = append(*list, fmt.Sprintf("the data of %s gets new readers%s: %s", c.From, place, who))
		}
	}
	known := knownReaders{c: from, before: before, writer: after.caller, below: make(map[sdk.Identity]string)}
	if from != to { // the same name in another cluster is another account
		known.c = nil
	}
	for _, c := range copies {
		if c.Empty {
			continue
		}
		for _, entry := range c.ToACL {
			if entry.Perms&sdk.PermRead != 0 && entry.Scheme != "auth" && !Admits(c.FromACL, entry) { // auth is the writer
				tell(&r.Exposed, entry.Scheme+":"+entry.Shown().ID, c)
			}
		}
		if from != nil && !told[etcdClients] && after.spaceOf(c.To).Name == "" && !Admits(c.FromACL, sdk.OpenACL()[0]) &&
			toKeys.above(ctx, c.To) != "" && fromKeys.above(ctx, c.From) == "" {
			tell(&r.Exposed, etcdClients, c)
		}
		if from != nil && !told[noKey] && strings.Contains(c.To, "%") {
			root := toKeys.above(ctx, c.To)
			if _, isKey := root.Key(c.To); root != "" && !isKey {
				told[noKey] = true
				r.Warnings = append(r.Warnings, "etcd's clients do not see nodes such as "+c.To+", whose path encodes no key: write a % of a key as %25")
			}
		}
		switch space := before.spaceOf(c.From); {
		case space.Name == "": // only the ACL has protected the original, and an owner can change every ACL in a space
			if into := after.spaceOf(c.To); from != nil && into.Name != "" && !Admits(c.FromACL, sdk.OpenACL()[0]) {
				tell(&r.Exposed, "the owners of the space "+into.Name, c)
			}
		case space.Name != after.spaceOf(c.To).Name:
			outsiders := "users outside the space " + space.Name
			if told[outsiders] {
				break
			}
			if after.spaceOf(c.To).Name != "" || known.lacksAReader(ctx, c) || !after.lacksKeys && toKeys.above(ctx, c.To) != "" {
				tell(&r.Exposed, outsiders, c)
			}
		case from != to, told[unchecked]:
		case space.ForKeys || !before.caller.Admin && !slices.Contains(before.caller.Owns, space.Name):
			told[unchecked] = true
			r.Warnings = append(r.Warnings, "the roles of the space "+space.Name+" may give the data new readers; this login cannot check that")
		default:
			for _, role := range before.roles {
				if reads(role, c.To) && !reads(role, c.From) {
					tell(&r.Warnings, "the role "+role.Name, c)
				}
			}
		}
	}
	if i := slices.IndexFunc(copies, func(c Copied) bool { return opensToWriters(c, before, after) }); i >= 0 {
		text := fmt.Sprintf("the ACL of %s lets every client write there, and no space restricts that", copies[i].To)
		if from == nil { // the nodes of a file bring that ACL, and may be on their way to a cluster without spaces
			r.Warnings = append(r.Warnings, text)
		} else {
			r.Exposed = append(r.Exposed, text)
		}
	}
	return r, cmp.Or(fromKeys.err, toKeys.err, known.err)
}

// keyRoots finds the roots of etcd's keys in a cluster. It reads each node at most once.
type keyRoots struct {
	c     Session
	nodes map[string]ancestor
	err   error // of the first request that has failed
}

// ancestor describes a node above a copied node.
type ancestor struct{ isMissing, isKeyRoot bool }

// above returns the root of etcd's keys above a path, or "".
func (k *keyRoots) above(ctx context.Context, path string) sdk.KeyRoot {
	for i := 1; i < len(path) && k.err == nil; i++ {
		if path[i] != '/' {
			continue
		}
		node, known := k.nodes[path[:i]]
		if !known {
			node, k.err = readAncestor(ctx, k.c, path[:i])
			k.nodes[path[:i]] = node
		}
		if node.isMissing {
			break
		} else if node.isKeyRoot {
			return sdk.KeyRoot(path[:i])
		}
	}
	return ""
}

func readAncestor(ctx context.Context, c Session, path string) (node ancestor, err error) {
	err = ask(ctx, func(ctx context.Context) error {
		result, err := c.Do(ctx, sdk.Op{Kind: sdk.OpGetNode, Path: path})
		node = ancestor{isMissing: errors.Is(err, sdk.CodeNoNode), isKeyRoot: err == nil && result.Attributes.Revision != 0}
		if errors.Is(err, sdk.CodeNoAuth) { // as for the owner of a space below the root
			node.isKeyRoot = path == admit.UsualKeyRoot
		}
		return err
	})
	return node, err
}

// SpaceRoots returns the paths of the spaces that the client may see.
func SpaceRoots(ctx context.Context, c Session) (paths []string, err error) {
	r, err := readRights(ctx, c)
	for _, space := range r.spaces {
		paths = append(paths, space.Path)
	}
	return paths, err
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
// It omits a space above that root, with its quota and owners, because a user does not expect a space to follow its child.
func LeftBehind(ctx context.Context, c Session, paths []string, moved func(path string) string) (names []string, err error) {
	s, err := readSettings(ctx, c, paths)
	if err != nil {
		return nil, err
	}
	s.spaces = slices.DeleteFunc(s.spaces, func(space access.Space) bool { return !sdk.Below(space.Path, paths[0]) })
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
			ownsAbove := role.Name == access.OwnerRole(r.spaceOf(g.Path).Name) && !sdk.Below(g.Path, paths[0])
			if !ownsAbove && StaysBehind(g.Path, paths[0], moved(paths[0])) {
				names = append(names, fmt.Sprintf("the grant %s:%s of the role %s", g.Path, g.Perms, role.Name))
			}
		}
	}
	slices.Sort(names)
	return names, err
}

// StaysBehind reports whether a setting for a subtree stops applying to nodes that move.
func StaysBehind(setting, from, to string) bool {
	return sdk.Below(setting, from) || sdk.Below(from, setting) && !sdk.Below(to, setting)
}

// rights holds the spaces and roles that a client may see.
type rights struct {
	caller access.Caller
	spaces []access.Space
	roles  []access.Role

	lacksKeys bool // the cluster is ZooKeeper, and so has no keys of etcd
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
