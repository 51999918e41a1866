package dirimport

import (
	"context"
	"math"

	"github.com/grove-coordination/grove/cmd/internal/data/hotfix"
	"github.com/grove-coordination/grove/sdk"
)

// isOfFiles reports whether the source is a directory or an export file, and the cluster can have a history.
func (im *Import) isOfFiles() bool {
	return im.Copy == nil && (im.Restore == nil || im.Restore.Root == "" && im.cluster.TellsKinds())
}

// mark returns a context whose transactions tell the history what has made them. A move and the restore of a backup are
// changes by hand.
func (im *Import) mark(ctx context.Context) context.Context {
	switch {
	case im.isOfFiles():
		return sdk.WithMarker(ctx, sdk.MarkImport)
	case im.Copy != nil && !im.Copy.Move:
		return sdk.WithMarker(ctx, sdk.MarkCopy)
	}
	return ctx
}

// keepHotfixes calls write unless the plan would undo a change by hand, and then records the import in the history. A dry
// run calls write in any case. zxid precedes the reads of the nodes.
func (im *Import) keepHotfixes(ctx context.Context, plan *Plan, top *pair, zxid int64, write func() error) (err error) {
	var earlier *hotfix.Imports
	if im.isOfFiles() {
		if earlier, err = hotfix.Open(ctx, im.Client, im.Root); err != nil {
			return err
		}
	}
	if earlier != nil {
		var nodes []hotfix.Node
		for _, c := range plan.Changes {
			fillsNewNode := c.Do == set && c.node.isNew()
			if c.Do != setACL && c.Do != counter && !fillsNewNode {
				nodes = append(nodes, hotfix.Node{Path: c.Path, Live: c.node.live, Data: c.data})
			}
		}
		if plan.Conflicts, err = earlier.Conflicts(ctx, nodes); err != nil {
			return err
		}
	}
	for _, c := range plan.Conflicts {
		c.Overwrite = im.Overwrite
	}
	refuses := len(plan.Conflicts) > 0 && !im.Overwrite
	if !refuses || im.DryRun {
		err = write()
	}
	if plan.Applied > 0 {
		plan.Zxid = im.Client.LastZxid()
	}
	if err == nil && refuses {
		return hotfix.ConflictError(plan.Conflicts)
	}
	// An export file says nothing of the nodes that it lacks, and often brings back what its user has deleted.
	if earlier != nil && im.Restore == nil && !im.DryRun && (err == nil || plan.Applied > 0) {
		if failed := earlier.Record(ctx, plan.outcome(top, zxid)); failed != nil {
			plan.Notices = append(plan.Notices, failed.Error())
		}
	}
	return err
}

// outcome describes the import after its writes.
func (p *Plan) outcome(top *pair, zxid int64) hotfix.Outcome {
	done := hotfix.Outcome{Zxid: zxid}
	if p.Applied > 0 {
		done.Changed = math.MaxInt64
	}
	applied := make(map[*pair]bool, len(p.Changes))
	for i, c := range p.Changes {
		applied[c.node] = i < p.Applied
	}
	top.addOutcome(&done, applied)
	for _, c := range p.Conflicts { // the undo of this import must bring back the conflict with the hotfix
		done.Left = append(done.Left, c.Path)
	}
	return done
}

// addOutcome adds what the import has left alone in a subtree. applied has the nodes for which the plan has a change.
func (p *pair) addOutcome(done *hotfix.Outcome, applied map[*pair]bool) {
	if p.live != nil {
		done.Changed = max(done.Changed, p.live.Stat.Mzxid, p.live.Stat.Pzxid)
	}
	if isApplied, isPlanned := applied[p]; !isApplied && (isPlanned || p.source == nil) {
		if p.live == nil || !p.live.IsTransient() {
			done.Left = append(done.Left, p.path)
		}
		return
	}
	listed := make(map[string]bool)
	for _, name := range p.unread {
		path := sdk.JoinPath(p.path, name)
		done.Left = append(done.Left, path)
		listed[path] = true
	}
	for _, child := range p.children {
		child.addOutcome(done, applied)
		if child.excluded {
			listed[child.path] = true
		}
	}
	if p.source == nil {
		return
	}
	for _, name := range p.source.excluded {
		if path := sdk.JoinPath(p.path, name); !listed[path] {
			done.Skipped = append(done.Skipped, path)
		}
	}
}
