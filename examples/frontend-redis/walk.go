package main

import (
	"context"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

const (
	maxReply = 64 << 20 // bytes of one answer
	atOnce   = 32       // pages read at once
)

// walk lists the keys that fit a pattern. Keys that come and go meanwhile may be in the list or not.
func walk(ctx context.Context, tree caller, k keys, pattern string) ([]string, error) {
	var found []string
	size := 0
	for todo := []sdk.Op{{Kind: sdk.OpListChildren, Path: k.root}}; len(todo) > 0; {
		from := max(len(todo)-atOnce, 0)
		ops := slices.Clone(todo[from:])
		todo = todo[:from]
		pages, err := tree.CallAll(ctx, ops...)
		if err != nil {
			return nil, err
		}
		for i, page := range pages {
			for _, child := range page.Result.Multi {
				key, ok := k.key(child.Path)
				if ok && child.Data != nil && match(pattern, key) {
					found, size = append(found, key), size+len(key)+16
				}
				if ok && child.Stat.NumChildren > 0 {
					todo = append(todo, sdk.Op{Kind: sdk.OpListChildren, Path: child.Path})
				}
				_, ops[i].After = sdk.SplitPath(child.Path)
			}
			if page.Result.Count > 0 {
				todo = append(todo, ops[i])
			}
		}
		if size > maxReply {
			return nil, errLarge
		}
	}
	return found, nil
}
