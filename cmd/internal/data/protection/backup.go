package protection

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// OfBackup returns the guards and the spaces of some nodes of a backup.
func OfBackup(state *core.Detached, nodes []subtree.Node) ([]Guard, []access.Space, error) {
	var paths []string
	for i := range nodes {
		if !nodes[i].Above {
			paths = append(paths, nodes[i].Path)
		}
	}
	s := newSettings(paths)
	s.addSpaces(state.Spaces())
	err := state.Export(func(n *txn.ForeignNode) error {
		s.addNode(n.Path, n.Data)
		return nil
	})
	return s.guards(), s.spaces, err
}

// RestoreSpaces adds the spaces that the cluster lacks, before the nodes are written, and returns them, also with an error.
// It leaves out a space whose root is in use, because that would shut out running clients, and one that the server refuses.
// A dry run adds nothing.
//
// The server creates the missing nodes down to the root of a new space. RestoreSpaces makes these a part of the copy,
// so that they get their data and ACLs too.
func RestoreSpaces(ctx context.Context, c Session, spaces []access.Space, nodes []subtree.Node, dryRun bool) (added []access.Space, err error) {
	if len(spaces) == 0 {
		return nil, nil
	}
	var caller access.Caller
	var present []access.Space
	err = ask(ctx, func(ctx context.Context) (err error) {
		caller, present, err = listSpaces(ctx, c)
		return err
	})
	if err != nil || !caller.Admin {
		return nil, err
	}
	for _, space := range spaces {
		if space.ForKeys || slices.ContainsFunc(present, func(other access.Space) bool { return rulesOut(other, space) }) {
			continue
		}
		err := timeout.Step(ctx, func(ctx context.Context) error { return addSpace(ctx, c, space, nodes, dryRun) })
		switch {
		case err == nil:
			added = append(added, space)
		case !errors.Is(err, sdk.CodeNodeExists) && unlessRefused(err) != nil:
			return added, fmt.Errorf("add the space %s: %w", space.Name, err)
		}
	}
	return added, nil
}

// rulesOut reports whether a space of the cluster is in the way of a new one.
func rulesOut(present, space access.Space) bool {
	return present.Name == space.Name || sdk.Below(present.Path, space.Path) || !present.ForKeys && sdk.Below(space.Path, present.Path)
}

// addSpace adds one space. It returns sdk.CodeNodeExists if the root has data or children.
func addSpace(ctx context.Context, c Session, space access.Space, nodes []subtree.Node, dryRun bool) error {
	var missing []*subtree.Node
	for i := range nodes {
		if nodes[i].Path == "/" || !sdk.Below(space.Path, nodes[i].Path) {
			continue
		}
		stat, exists, err := c.Exists(ctx, nodes[i].Path)
		switch {
		case err != nil:
			return err
		case !exists:
			missing = append(missing, &nodes[i])
		case nodes[i].Path == space.Path && (stat.NumChildren > 0 || stat.DataLength > 0):
			return sdk.CodeNodeExists
		}
	}
	if dryRun {
		return nil
	}
	_, err := access.Do(ctx, c, access.Request{
		Do: access.AddSpace, Name: space.Name, Path: space.Path, Weight: &space.Weight, MaxNodes: &space.MaxNodes, MaxBytes: &space.MaxBytes,
	})
	if err != nil {
		return err
	}
	for _, n := range missing {
		n.Above = false
		n.Provisional = true
	}
	return nil
}
