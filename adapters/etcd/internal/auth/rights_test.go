package auth

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// keysUpTo returns all keys of up to some bytes from a few that lie around the slash.
func keysUpTo(length int) (keys []string) {
	for level := []string{""}; length > 0; length-- {
		var next []string
		for _, key := range level {
			for _, b := range "\x00./0a" {
				next = append(next, key+string(b))
			}
		}
		keys, level = append(keys, next...), next
	}
	return keys
}

// A span is allowed exactly if the node of each key in it is.
func TestRangesAgreeWithTheSubtrees(t *testing.T) {
	const root = sdk.KeyRoot("/etcd")
	short, all := keysUpTo(3), keysUpTo(4)
	paths := []string{"/etcd", "/etcd/%-", "/etcd/50%", "/other"}
	for _, key := range short {
		paths = append(paths, root.Path(key))
	}
	for seed := range uint64(60) {
		r := rand.New(rand.NewPCG(seed, 0))
		subtrees := sdk.Rights{Subtrees: []sdk.SubtreePerm{{Path: "/", Perms: sdk.Perm(r.IntN(2))}}}
		for _, i := range append(r.Perm(len(paths) - 4)[:5], -1-r.IntN(4)) {
			subtrees.Subtrees = append(subtrees.Subtrees, sdk.SubtreePerm{Path: paths[i+4], Perms: sdk.Perm(r.IntN(2))})
		}
		slices.SortFunc(subtrees.Subtrees, func(a, b sdk.SubtreePerm) int { return strings.Compare(a.Path, b.Path) })
		rights := newRights(root, subtrees)
		closed := slices.DeleteFunc(slices.Clone(all), func(key string) bool { return subtrees.At(root.Path(key)) != 0 })
		for range 300 {
			start := short[r.IntN(len(short))]
			for _, span := range []sdk.KeySpan{{Start: start}, sdk.KeyPrefix(start), {Start: start, End: short[r.IntN(len(short))]}} {
				if want := !slices.ContainsFunc(closed, span.Has); !span.Empty() && rights.Allow(span, sdk.PermRead) != want {
					t.Fatalf("seed %d: %q is allowed: want %v, with %v", seed, span, want, subtrees)
				}
			}
		}
	}
}
