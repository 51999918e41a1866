package rollback

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/dirimport"
	"github.com/grove-coordination/grove/cmd/internal/data/protection"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// Rollback holds the changes that return a subtree to a point.
type Rollback struct {
	To    int64 // the zxid of the point
	Until int64 // of a revert: the last transaction that it undoes; otherwise 0

	Targets []dirimport.Target // parents first
	Spared  []string           // ephemeral nodes, which stay with their parents

	LeftOut *core.OutsideChanges // the parts of transactions that the rollback does not undo, or nil

	protection.Readers // has all warnings; the caller asks for its Refusal, and calls CheckWhole, before Write

	client  dirimport.Session
	cluster *subtree.Cluster
	root    string
	from    int64 // the last transaction that the search of the change log has covered
	later   LaterChangesError
	guards  []sdk.Op

	aclZxids map[string]int64 // node.aclZxid by path
}

// LaterChangesError lists the nodes that keep a transaction from being reverted. It wraps [sdk.CodeBadVersion].
type LaterChangesError []string

// Error names the first node.
func (e LaterChangesError) Error() string {
	if len(e) == 1 {
		return e[0] + " has changed since that transaction; revert the later change first"
	}
	return fmt.Sprintf("%s and %d more nodes have changed since that transaction; revert the later changes first", e[0], len(e)-1)
}

// Unwrap returns sdk.CodeBadVersion.
func (LaterChangesError) Unwrap() error { return sdk.CodeBadVersion }

// Prepare reads what a rollback needs, and fails unless it knows the earlier state of every node. If the point has an
// Until, the rollback is a revert: it undoes only the transactions up to that zxid, and keeps the later changes of other
// nodes. Each request gets the full timeout.
func Prepare(ctx context.Context, c dirimport.Session, point core.ChangedRequest) (*Rollback, error) {
	defer timeout.Pause(ctx)()
	cluster, err := dirimport.Open(ctx, c, nil)
	if err != nil {
		return nil, err
	}
	changed, err := askChanged(ctx, c, point)
	if err != nil {
		return nil, err
	}
	r := &Rollback{To: changed.After, Until: point.Until, client: c, cluster: cluster, root: point.Path, from: changed.Until}
	r.aclZxids = make(map[string]int64)
	nodes, err := subtree.Parallel(ctx, changed.Nodes, r.read)
	if err != nil {
		return nil, err
	}
	if err := r.choose(ctx, nodes); err != nil {
		return nil, err
	}
	r.noteLeftOut(changed.Outside)
	if changed.ACLs > 0 {
		r.warn("a rollback does not undo changes of ACLs, and the subtree has had %d", changed.ACLs)
	}
	if r.Until != 0 {
		return r, r.guardRevert(ctx)
	}
	return r, timeout.Step(ctx, func(ctx context.Context) error { return r.guard(ctx, changed) })
}

var errNeverExisted = errors.New("the node does not exist, and did not exist at that point")

// ChangedSince returns the paths of the nodes that differ from their state at a zxid. An ACL counts only if the rollback
// deletes its node, because other nodes keep their ACLs. The guards of Write cover later changes of data, because
// Prepare has read an earlier state than this method.
func (r *Rollback) ChangedSince(ctx context.Context, zxid int64) ([]string, error) {
	later, err := Prepare(ctx, r.client, core.ChangedRequest{Path: r.root, After: zxid})
	if errors.Is(err, errNeverExisted) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var paths []string
	for _, t := range later.Targets {
		paths = append(paths, t.Path)
	}
	for _, t := range r.Targets {
		if t.Delete && max(r.aclZxids[t.Path], later.aclZxids[t.Path]) > zxid { // each has read back to its own point
			paths = append(paths, t.Path)
		}
	}
	slices.SortFunc(paths, subtree.ComparePaths)
	return slices.Compact(paths), nil
}

// guard adds the checks that fail if any node of the subtree changes before the transaction. If ephemeral nodes change
// there, those checks would never pass, so each change then checks only its own node.
func (r *Rollback) guard(ctx context.Context, changed core.ChangedReply) error {
	stat, exists, err := r.client.Exists(ctx, r.root)
	switch {
	case err != nil:
		return err
	case !exists && len(changed.Nodes) == 0:
		return errNeverExisted
	case len(r.Targets) == 0:
		return nil
	case exists && stat.Mzxid > r.from:
		return dirimport.ErrChangedMeanwhile
	case exists && !changed.Ephemeral:
		r.guards = []sdk.Op{{Kind: sdk.OpCheckZxid, Path: r.root, Zxid: stat.Mzxid}, {Kind: sdk.OpCheckBelow, Path: r.root, Zxid: r.from}}
	case !exists:
		parent, _ := sdk.SplitPath(r.root)
		if _, exists, err = r.client.Exists(ctx, parent); err == nil && !exists {
			return fmt.Errorf("%s does not exist; roll it back or create it first", parent)
		}
	}
	return err
}

// guardRevert checks that the parents of the restored nodes exist. Each change checks its own node.
func (r *Rollback) guardRevert(ctx context.Context) error {
	isTarget := make(map[string]bool)
	var parents []string
	for _, t := range r.Targets {
		isTarget[t.Path] = true
		if parent, _ := sdk.SplitPath(t.Path); t.Live == nil && parent != "" && !isTarget[parent] {
			parents, isTarget[parent] = append(parents, parent), true
		}
	}
	exist, err := subtree.Parallel(ctx, parents, func(ctx context.Context, parent string) (bool, error) {
		_, exists, err := r.client.Exists(ctx, parent)
		return exists, err
	})
	if err != nil {
		return err
	}
	for i, parent := range parents {
		if !exist[i] {
			r.later = append(r.later, parent)
		} else if sdk.Below(parent, r.root) { // the login may be unable to read the node above the root
			r.guards = append(r.guards, sdk.Op{Kind: sdk.OpCheck, Path: parent, Version: sdk.AnyVersion})
		}
	}
	if len(r.later) > 0 {
		slices.SortFunc(r.later, subtree.ComparePaths)
		return r.later
	}
	return nil
}

// Write applies the rollback with the options of an import, or only validates it in a dry run. It returns the plan even
// with an error.
func (r *Rollback) Write(ctx context.Context, im *dirimport.Import) (*dirimport.Plan, error) {
	defer timeout.Pause(ctx)()
	im.Client, im.Root, im.NoDiffs = r.client, r.root, true // any node may hold a secret
	return im.Rewrite(r.marking(ctx), r.cluster, r.guards, r.Targets)
}

// marking returns the context with which the writes of a revert name the transactions that they undo.
func (r *Rollback) marking(ctx context.Context) context.Context {
	switch {
	case r.Until == 0:
		return ctx
	case r.To == r.Until-1:
		return sdk.WithRevert(ctx, r.Until, 0)
	}
	return sdk.WithRevert(ctx, r.Until, r.To)
}

// NeedsSplit reports whether the rollback is too large for one transaction. It asks the server unless the rollback is small.
func (r *Rollback) NeedsSplit(ctx context.Context) (bool, error) {
	if dirimport.IsSmall(r.Targets) {
		return false, nil
	}
	plan, err := r.Write(ctx, &dirimport.Import{Split: true, DryRun: true})
	return plan.Transactions > 1, err
}

func (r *Rollback) warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}
