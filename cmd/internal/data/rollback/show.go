package rollback

import (
	"context"

	"github.com/grove-coordination/grove/cmd/internal/data/dirimport"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core"
)

// Edit holds what a transaction has done to one node.
type Edit struct {
	Do, Path      string
	Before, After []byte // only after ReadData

	node core.ChangedNode
}

// Edits lists what a transaction has done to the persistent nodes of a subtree. It reads no data.
func Edits(ctx context.Context, c dirimport.Session, root string, zxid int64) ([]Edit, error) {
	defer timeout.Pause(ctx)()
	if _, err := dirimport.Open(ctx, c, nil); err != nil {
		return nil, err
	}
	changed, err := askChanged(ctx, c, core.ChangedRequest{Path: root, After: zxid - 1, Until: zxid})
	if err != nil {
		return nil, err
	}
	edits := make([]Edit, len(changed.Nodes))
	for i, n := range changed.Nodes {
		edits[i] = Edit{Do: "set", Path: n.Path, node: n}
		if n.Added {
			edits[i].Do = "create"
		} else if n.Deleted {
			edits[i].Do = "delete"
		}
	}
	return edits, nil
}

// ReadData takes the data before and after the transaction from the history.
func (e *Edit) ReadData(ctx context.Context, c dirimport.Session) error {
	n := &node{ChangedNode: e.node}
	if err := n.readHistory(ctx, c, n.First); err != nil {
		return err
	}
	e.Before, e.After = n.old.Data, n.left.Data
	if n.Added {
		e.Before = e.After[:0]
	} else if !n.left.HasData() {
		e.Do, e.After = "delete", e.Before[:0] // a member of 0.10.0 does not set ChangedNode.Deleted
	}
	return nil
}

// Diff returns the diff of the data, or a line that says why there is none.
func (e *Edit) Diff() string {
	first, second := e.Path, e.Path
	switch e.Do {
	case "create":
		first = "/dev/null"
	case "delete":
		second = "/dev/null"
	}
	return dirimport.Diff(first, e.Before, second, e.After)
}

// Show returns what a transaction has done to the persistent nodes of a subtree, with a diff for each node.
func Show(ctx context.Context, c dirimport.Session, root string, zxid int64) ([]dirimport.Change, error) {
	edits, err := Edits(ctx, c, root, zxid)
	if err != nil {
		return nil, err
	}
	return subtree.Parallel(ctx, edits, func(ctx context.Context, e Edit) (dirimport.Change, error) {
		err := e.ReadData(ctx, c)
		return dirimport.Change{Do: e.Do, Path: e.Path, Diff: e.Diff()}, err
	})
}
