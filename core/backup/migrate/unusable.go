package migrate

import (
	"context"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// maxListed limits the paths that the report lists of each kind.
const maxListed = 100

// knownSchemes lists the schemes of the identities that a client can prove to Grove.
var knownSchemes = []string{"world", "auth", "digest", "ip", "x509", "sasl", "super"}

// FindUnusable lists the nodes that clients cannot use as they did in the ensemble: those with an unknown scheme in their
// ACL, and those with more than maxData bytes, unless that is 0.
func FindUnusable(ctx context.Context, walk *tree.Walk, maxData int) []control.Left {
	schemes := make(map[string]*control.Left)
	large := control.Left{
		What:   fmt.Sprintf("nodes with more than %d bytes", maxData),
		Advice: "they are copied, but a client can write that much only with a higher zookeeper.max_frame (at most 64 MiB)",
	}
	batch := make([]tree.Node, 256)
	for got := walk.Next(batch); got > 0 && ctx.Err() == nil; got = walk.Next(batch) {
		for i := range batch[:got] {
			node := &batch[i]
			if maxData > 0 && len(node.Data) > maxData {
				addPath(&large, node.Path)
			}
			for _, scheme := range unknownSchemes(node.ACL) {
				if schemes[scheme] == nil {
					schemes[scheme] = &control.Left{What: fmt.Sprintf("permissions of the unknown scheme %q", scheme)}
				}
				addPath(schemes[scheme], node.Path)
			}
		}
		clear(batch)
	}
	var list []control.Left
	for _, l := range schemes {
		list = append(list, *l)
	}
	slices.SortFunc(list, func(a, b control.Left) int { return b.Count - a.Count })
	if large.Count > 0 {
		list = append(list, large)
	}
	return list
}

func addPath(l *control.Left, path string) {
	if l.Count++; len(l.Paths) < maxListed {
		l.Paths = append(l.Paths, path)
	}
}

func unknownSchemes(acl []sdk.ACL) (unknown []string) {
	for i := range acl {
		if scheme := acl[i].Scheme; !slices.Contains(knownSchemes, scheme) && !slices.Contains(unknown, scheme) {
			unknown = append(unknown, scheme)
		}
	}
	return unknown
}
