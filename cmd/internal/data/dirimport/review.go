package dirimport

import (
	"context"
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// review gives a plan its ID, and fails unless that is the reviewed ID. The guards of the transaction then fail if a node
// changes after this comparison. top is nil in a rewrite.
func (im *Import) review(ctx context.Context, plan *Plan, top *pair) error {
	r := subtree.NewReview()
	if top != nil {
		top.addReads(r)
	}
	plan.Zxid = r.Zxid()
	if !im.DryRun && im.Reviewed == "" {
		return nil
	}
	for _, c := range plan.Changes {
		if c.Do == counter { // it replaces nothing
			_, wants := c.node.sequences()
			r.AddWrite(fmt.Sprint(c.Do, wants), nil, c.ops())
			continue
		}
		r.AddWrite(c.Do, c.node.live, c.ops())
		r.AddRead(c.Path, c.node.live)
	}
	if cp := im.Copy; cp != nil && cp.Client == nil {
		for i, n := range cp.snapshot.Nodes {
			r.AddRead(cp.snapshot.Paths[i], n)
		}
	}
	if err := im.reviewParents(ctx, plan, r); err != nil {
		return err
	}
	if im.Reviewed != "" {
		if err := r.Check(im.Reviewed); err != nil {
			return err
		}
	}
	plan.ID = r.ID()
	return nil
}

// reviewParents adds the nodes whose ACLs the new nodes inherit, as far as the login may read them.
func (im *Import) reviewParents(ctx context.Context, plan *Plan, r *subtree.Review) error {
	var parents []string
	known := make(map[string]bool)
	for _, c := range plan.Changes {
		parent, _ := sdk.SplitPath(c.Path)
		if c.Do == create && !known[parent] {
			parents, known[parent] = append(parents, parent), true
		}
		known[c.Path] = known[c.Path] || c.Do == create || c.Do == replace
	}
	checks, err := subtree.Parallel(ctx, parents, im.checkACL)
	if err != nil {
		return err
	}
	canCheck := len(checks) > 0 && im.Reviewed != "" && im.checksStats(ctx)
	changesACL := make(map[string]bool)
	for _, c := range plan.opening {
		changesACL[c.Path] = true
	}
	for _, check := range checks {
		if check.Stat != nil {
			r.AddParent(*check.Stat)
		}
		if check.Stat != nil && canCheck && !changesACL[check.Path] {
			plan.aclChecks = append(plan.aclChecks, check)
		}
	}
	return nil
}

// checkACL returns a check of the ACL of the nearest node at or above a path. It has no Stat if the login may not read that.
func (im *Import) checkACL(ctx context.Context, path string) (sdk.Op, error) {
	for ; path != ""; path, _ = sdk.SplitPath(path) {
		if n, err := im.cluster.Get(ctx, path); errors.Is(err, sdk.CodeNoAuth) {
			break
		} else if err != nil {
			return sdk.Op{}, err
		} else if n != nil {
			stat := sdk.Stat{
				Czxid: n.Stat.Czxid, Ctime: n.Stat.Ctime, Aversion: n.Stat.Aversion,
				Mzxid: -1, Mtime: -1, Version: -1, Cversion: -1, EphemeralOwner: -1, DataLength: -1, NumChildren: -1, Pzxid: -1,
			}
			return sdk.Op{Kind: sdk.OpCheckStat, Path: path, Version: sdk.AnyVersion, Stat: &stat}, nil
		}
	}
	return sdk.Op{}, nil
}

// checksStats reports whether the session may send sdk.OpCheckStat. A change of an ACL leaves no zxid in the node, so only
// that operation of Keeper notices it. Reading Keeper's flags turns the operation on. A session in the server needs
// no flags.
func (im *Import) checksStats(ctx context.Context) bool {
	var flags []byte
	_ = timeout.Step(ctx, func(ctx context.Context) (err error) {
		flags, _, err = im.Client.Get(ctx, wire.KeeperFlagsPath)
		return err
	})
	const checkStatFlag = 0x80 >> 6
	_, inServer := im.Client.(interface{ InServer() })
	return inServer || len(flags) > 0 && flags[0]&checkStatFlag != 0
}
