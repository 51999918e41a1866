package token

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// reach is all that decides what a token may read, apart from the ACLs, whose changes the stream shows.
type reach struct {
	rights  sdk.Rights
	account string // ACLs can name it
}

func (r reach) reads(path string) bool { return r.rights.At(path)&sdk.PermRead != 0 }

// readableKeys returns the ranges of keys that the token may read, without other permissions.
func (r reach) readableKeys() (keys []sdk.KeyPerm) {
	for _, k := range r.rights.Keys {
		if k.Perms &= sdk.PermRead; k.Perms != 0 {
			keys = append(keys, k)
		}
	}
	return keys
}

// exceeds reports whether r may include a node that other does not, or has lost the changes of a space since.
func (r reach) exceeds(other reach) bool {
	gained := func(s sdk.SubtreePerm) bool { return r.reads(s.Path) && !other.reads(s.Path) }
	keys := other.readableKeys()
	return r.account != other.account || r.rights.Admin && !other.rights.Admin ||
		r.rights.SpaceRemoved > other.rights.SpaceRemoved ||
		slices.ContainsFunc(r.rights.Subtrees, gained) || slices.ContainsFunc(other.rights.Subtrees, gained) ||
		slices.ContainsFunc(r.readableKeys(), func(k sdk.KeyPerm) bool { return !slices.Contains(keys, k) })
}

// digest returns a text that differs if the token may read other nodes or changes. Rights to write do not change it.
func (r reach) digest() string {
	sum := sha256.New()
	fmt.Fprintf(sum, "%q%t%d", r.account, r.rights.Admin, r.rights.SpaceRemoved)
	for _, s := range r.rights.Subtrees {
		if parent, _ := sdk.SplitPath(s.Path); s.Path == "/" || r.reads(s.Path) != r.reads(parent) {
			fmt.Fprintf(sum, "%q%t", s.Path, r.reads(s.Path))
		}
	}
	for _, k := range r.readableKeys() {
		fmt.Fprintf(sum, "%q%q", k.Root, k.Span)
	}
	return hex.EncodeToString(sum.Sum(nil)[:12])
}
