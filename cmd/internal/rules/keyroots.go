package rules

import (
	"context"
	"errors"
	"strings"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// Requester can ask a server for the attributes of a node.
type Requester interface {
	Do(ctx context.Context, op sdk.Op) (sdk.Result, error)
}

// IsKeyRoot asks a server whether a node is a root of etcd's keys.
func IsKeyRoot(ctx context.Context, server Requester, path string) (bool, error) {
	result, err := server.Do(ctx, sdk.Op{Kind: sdk.OpGetNode, Path: path})
	switch {
	case errors.Is(err, sdk.CodeNoAuth): // as for the owner of a space below the root
		return path == admit.UsualKeyRoot, nil
	case errors.Is(err, sdk.CodeNoNode):
		return false, nil
	}
	return err == nil && result.Attributes != nil && result.Attributes.Revision > 0, err
}

// keyRoots returns the roots of etcd's keys with which some patterns begin.
// It adds the default root, which can appear later.
func keyRoots(ctx context.Context, server Requester, patterns []string) []string {
	roots, asked := []string{admit.UsualKeyRoot}, map[string]bool{}
	for _, pattern := range patterns {
		literal, _, _ := strings.Cut(pattern, "*")
		for end, char := range literal {
			path := literal[:end]
			if char != '/' || path == "" || asked[path] || sdk.Below(path, admit.UsualKeyRoot) {
				continue
			}
			asked[path] = true
			isRoot, err := IsKeyRoot(ctx, server, path)
			if err != nil { // the roots only serve a warning
				return roots
			}
			if isRoot {
				roots = append(roots, path)
			}
		}
	}
	return roots
}
