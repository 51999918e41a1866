package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// The size of a batch, which is written completely or not at all. A request has at most 1,048,575 bytes by default.
const (
	batchBytes = 512 << 10
	batchOps   = 1000
	opBytes    = 100 // of an operation beside its path and data, about
)

// reserved are nodes that belong to the cluster, with its members and quotas, and the history that the server writes.
var reserved = []string{"/zookeeper", "/grove/history"}

func isBelow(path, root string) bool {
	return root == "/" || path == root || strings.HasPrefix(path, root+"/")
}

// Step is a write that brings a subtree closer to its backup.
type Step struct {
	Do   string `json:"do"` // create, set, acl or delete
	Path string `json:"path"`

	op sdk.Op
}

// Plan is what changes a subtree into that of a backup.
type Plan struct {
	Steps      []Step   `json:"steps"`
	Ephemerals []string `json:"ephemerals,omitempty"` // left out: they belong to sessions
	Newer      []string `json:"newer,omitempty"`      // nodes that the backup does not have, and that stay
}

// Nodes reads the nodes of a running cluster, as a client.Client does.
type Nodes interface {
	Get(ctx context.Context, path string) ([]byte, sdk.Stat, error)
	GetACL(ctx context.Context, path string) ([]sdk.ACL, sdk.Stat, error)
	Children(ctx context.Context, path string) ([]string, sdk.Stat, error)
}

// PlanSubtree compares the nodes below a path with those of a backup. With remove, nodes that the backup does not have are
// deleted.
func PlanSubtree(ctx context.Context, k Nodes, state *core.Detached, root string, remove bool) (*Plan, error) {
	if err := sdk.ValidatePath(root); err != nil {
		return nil, err
	}
	for _, own := range reserved {
		if isBelow(root, own) {
			return nil, fmt.Errorf("%s cannot be restored: the nodes below %s belong to the running cluster", root, own)
		}
	}
	p, found, known := new(Plan), false, make(map[string]bool)
	err := state.Export(func(n *txn.ForeignNode) error {
		above := n.Path != root && isBelow(root, n.Path) // it is created only if it is missing
		if !above && !isBelow(n.Path, root) || slices.ContainsFunc(reserved, func(own string) bool { return isBelow(n.Path, own) }) {
			return nil
		}
		found = found || n.Path == root
		known[n.Path] = true
		return p.compare(ctx, k, n, above)
	})
	if err == nil && !found {
		err = fmt.Errorf("the backup has no node %s", root)
	}
	if err == nil {
		err = p.others(ctx, k, root, known, remove)
	}
	return p, err
}

// compare adds what changes a node into that of the backup.
func (p *Plan) compare(ctx context.Context, k Nodes, n *txn.ForeignNode, above bool) error {
	if n.Stat.EphemeralOwner != 0 && n.TTL == 0 && !n.Container {
		p.Ephemerals = append(p.Ephemerals, n.Path)
		return nil
	}
	data, stat, err := k.Get(ctx, n.Path)
	switch {
	case errors.Is(err, sdk.CodeNoNode):
		op := sdk.Op{Kind: sdk.OpCreate, Path: n.Path, Data: bytes.Clone(n.Data), ACL: slices.Clone(n.ACL), TTL: n.TTL}
		switch {
		case n.TTL > 0:
			op.Mode = sdk.ModeTTL
		case n.Container:
			op.Mode = sdk.ModeContainer
		}
		p.Steps = append(p.Steps, Step{"create", n.Path, op})
		return nil
	case err != nil:
		return fmt.Errorf("%s: %w", n.Path, err)
	case above:
		return nil
	}
	if !bytes.Equal(data, n.Data) {
		p.Steps = append(p.Steps, Step{"set", n.Path, sdk.Op{Kind: sdk.OpSetData, Path: n.Path, Data: bytes.Clone(n.Data), Version: stat.Version}})
	}
	acl, stat, err := k.GetACL(ctx, n.Path)
	if err == nil && !slices.Equal(acl, n.ACL) {
		p.Steps = append(p.Steps, Step{"acl", n.Path, sdk.Op{Kind: sdk.OpSetACL, Path: n.Path, ACL: slices.Clone(n.ACL), Version: stat.Aversion}})
	}
	return err
}

// others finds the nodes that the backup does not have. Children are deleted before their parents.
func (p *Plan) others(ctx context.Context, k Nodes, path string, known map[string]bool, remove bool) error {
	children, stat, err := k.Children(ctx, path)
	if errors.Is(err, sdk.CodeNoNode) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	for _, name := range children {
		child := strings.TrimSuffix(path, "/") + "/" + name
		if !slices.Contains(reserved, child) {
			if err := p.others(ctx, k, child, known, remove); err != nil {
				return err
			}
		}
	}
	switch {
	case known[path] || stat.EphemeralOwner != 0 || path == "/grove":
	case remove:
		p.Steps = append(p.Steps, Step{"delete", path, sdk.Op{Kind: sdk.OpDelete, Path: path, Version: stat.Version}})
	default:
		p.Newer = append(p.Newer, path)
	}
	return nil
}

// Carry writes the plan in batches. An error says how many steps are done; a new plan has the rest.
func (p *Plan) Carry(ctx context.Context, k *client.Client) error {
	for done := 0; done < len(p.Steps); {
		steps := batch(p.Steps[done:])
		var err error
		if first := &steps[0].op; first.Kind == sdk.OpSetACL {
			_, err = k.SetACL(ctx, first.Path, first.ACL, first.Version)
		} else {
			ops := make([]sdk.Op, len(steps))
			for i := range steps {
				ops[i] = steps[i].op
			}
			_, err = k.Multi(ctx, ops...)
		}
		if err != nil {
			return fmt.Errorf("%d of %d changes are made, and the next %d are not: %s: %w", done, len(p.Steps), len(steps), steps[0].Path, err)
		}
		done += len(steps)
	}
	return nil
}

// batch is the first of these steps that are written together. No batch can have an ACL: ZooKeeper's protocol has no such
// operation in a transaction.
func batch(steps []Step) []Step {
	size := 0
	for i := range steps {
		op := &steps[i].op
		if op.Kind == sdk.OpSetACL {
			return steps[:max(i, 1)]
		}
		size += opBytes + len(op.Path) + len(op.Data)
		if i > 0 && (size > batchBytes || i == batchOps) {
			return steps[:i]
		}
	}
	return steps
}
