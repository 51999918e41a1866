package rights

import (
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// scope is a set of readable nodes in the form that a stream's metadata stores.
type scope struct {
	Subtrees map[string]bool `json:"subtrees"` // by hashed path: whether the nodes down to the next entry are readable
	Keys     []sdk.KeyPerm   `json:"keys,omitempty"`
}

func (r Record) scope() scope {
	s := scope{Subtrees: map[string]bool{}, Keys: r.readableKeys()}
	for _, subtree := range r.Paths.Subtrees {
		s.Subtrees[hashPath(subtree.Path)] = subtree.Perms&sdk.PermRead != 0
	}
	return s
}

// hashPath replaces each name in a path with a hash. Clients can read the metadata, and rights name other spaces.
func hashPath(path string) string {
	names := strings.Split(path, "/")
	for i, name := range names {
		if name != "" {
			sum := sha256.Sum256([]byte(name))
			names[i] = base64.RawURLEncoding.EncodeToString(sum[:9])
		}
	}
	return strings.Join(names, "/")
}

func (s scope) includes(path string) bool {
	return s.includesHashed(hashPath(path)) || sdk.KeyPermsAt(s.Keys, path) != 0
}

func (s scope) includesHashed(path string) bool {
	for ; path != ""; path, _ = sdk.SplitPath(path) {
		if readable, listed := s.Subtrees[path]; listed {
			return readable
		}
	}
	return false
}

// exceedsBelow reports whether s may include a node at or below root that other does not.
func (s scope) exceedsBelow(other scope, root string) bool {
	top := hashPath(root)
	for _, paths := range []map[string]bool{{top: true}, s.Subtrees, other.Subtrees} {
		for path := range paths {
			if sdk.Below(path, top) && s.includesHashed(path) && !other.includesHashed(path) {
				return true
			}
		}
	}
	return slices.ContainsFunc(s.Keys, func(k sdk.KeyPerm) bool {
		return !slices.Contains(other.Keys, k) && (sdk.Below(root, string(k.Root)) || sdk.Below(string(k.Root), root))
	})
}
