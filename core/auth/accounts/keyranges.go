package accounts

import (
	"math"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// maxNeighbours limits the keys before and after a space that ShowsRange looks at.
const maxNeighbours = 1024

// ShowsRange reports whether ACLs let a client list a range of keys. That needs the node above the range, because a refusal
// would otherwise tell which keys exist. The caller checks the roles, and the ACLs of the keys.
//
// Programs such as Traefik read the prefix "traefik" without a slash, which also covers keys beside their space. The root
// of the space is enough for that prefix, while the client may read those other keys.
func ShowsRange(t *Table, nodes *tree.Tree, who []sdk.Identity, root sdk.KeyRoot, span sdk.KeySpan) bool {
	lists := func(path string) bool {
		_, acl := tree.NearestACL(nodes, path)
		return tree.PermitsAt(t, acl, who, path, sdk.PermRead) || tree.SpaceAllows(nodes, t, who, path, sdk.PermRead)
	}
	if lists(root.Parent(span.Prefix())) {
		return true
	}
	key, view := keyOfSpaceAround(t, root, span), tree.Keys(nodes, root)
	if key == "" || view == nil || !lists(root.Path(key)) {
		return false
	}
	neighbours := []sdk.KeySpan{{Start: key + lowestKey, End: key + "/"}, {Start: key + "0", End: sdk.KeyPrefix(key).End}}
	return !slices.ContainsFunc(neighbours, func(part sdk.KeySpan) bool {
		readable, next := view.Readable(who, part, maxNeighbours)
		return !readable || next != ""
	})
}

// keyOfSpaceAround returns the key of the space in which a range begins, if the range ends in that space or with its prefix.
// Otherwise it returns "".
func keyOfSpaceAround(t *Table, root sdk.KeyRoot, span sdk.KeySpan) string {
	space := t.SpaceOf(root.Path(max(span.Start, lowestKey)))
	if space == nil || !t.spacePrefixes {
		return ""
	}
	key, isKey := root.Key(space.Path)
	ends := []string{key + lowestKey, key + "0", sdk.KeyPrefix(key).End}
	if isKey && (slices.Contains(ends, span.End) || strings.HasPrefix(span.End, key+"/")) {
		return key
	}
	return ""
}

// canReadPrefix answers Can for all keys that begin with the key at the path of the request.
func (q *query) canReadPrefix(who []sdk.Identity) *access.Error {
	if q.Operation != permNames[sdk.PermRead] {
		return invalid("a prefix needs the operation read")
	}
	for path := range tree.CountedRoots(q.nodes) {
		root := sdk.KeyRoot(path)
		if prefix, isKey := root.Key(q.Path); isKey {
			q.reply.Decision = new(q.decideRange(who, root, sdk.KeyPrefix(prefix)))
			return nil
		}
	}
	return invalid("%.300q is no etcd key", q.Path)
}

// decideRange says whether a client may get or watch a range of keys, and why.
func (q *query) decideRange(who []sdk.Identity, root sdk.KeyRoot, span sdk.KeySpan) access.Decision {
	first := q.Decide(q.nodes, who, sdk.PermRead, q.Path)
	most, least := q.Table.Rights(who, q.Path)
	if most&sdk.PermRead == 0 {
		return first
	}
	if _, all := AllowedKeys(q.Table, who, root, span, sdk.PermRead); !all {
		return access.Decision{Because: "the prefix also covers keys on which no role of the user grants read"}
	}
	if least&sdk.PermRead != 0 || sdk.IsSuper(who) {
		return first
	}
	if !ShowsRange(q.Table, q.nodes, who, root, span) {
		return access.Decision{Because: "the prefix covers private keys, or needs read on " + root.Parent(span.Prefix())}
	}
	if readable, _ := tree.Keys(q.nodes, root).Readable(who, span, math.MaxInt); !readable {
		return access.Decision{Because: "the ACL of a key with that prefix does not grant read to the user"}
	}
	return access.Decision{Allowed: true, Because: "roles and ACLs grant read on all keys with that prefix"}
}
