package rollback

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/dirimport"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/history"
)

// node holds the present and the earlier state of a changed node.
type node struct {
	core.ChangedNode
	live *subtree.Live  // nil if it is deleted
	old  history.Change // has the data at the point, unless the node was added
	left history.Change // the last change that a revert undoes

	deleted *sdk.Attributes // at its first delete after the point, or nil
	aclZxid int64           // of the last change of its ACL; may be 0 if that was before the point
}

func (r *Rollback) read(ctx context.Context, changed core.ChangedNode) (n *node, err error) {
	n = &node{ChangedNode: changed}
	if n.live, err = r.cluster.Get(ctx, n.Path); err != nil {
		return nil, err
	}
	if r.Until == 0 && n.live != nil && n.live.Stat.Mzxid > r.from && !n.live.IsTransient() {
		return nil, dirimport.ErrChangedMeanwhile
	}
	if n.live != nil && n.live.Lease != 0 && n.live.IsTransient() {
		return n, nil
	}
	return n, n.readHistory(ctx, r.client, r.Until)
}

// readHistory finds the data at the point, and the last change up to until unless that is 0.
func (n *node) readHistory(ctx context.Context, c history.Client, until int64) error {
	// Even an added node needs a history, or nothing could undo its delete.
	changes, err := history.ChangesBackTo(ctx, c, n.Path, func(c history.Change) bool { return c.Zxid < n.First && c.Kind != sdk.ACLChanged })
	if err != nil {
		return err
	}
	for _, c := range changes {
		if c.Kind == sdk.Deleted && c.Zxid >= n.First && n.deleted == nil {
			n.deleted = &c.Attributes
		}
		if c.Kind == sdk.ACLChanged {
			n.aclZxid = c.Zxid
		} else if c.Zxid >= n.First && c.Zxid <= until {
			n.left = c
		}
	}
	found := n.Added
	if !found {
		n.old, found = n.findOld(changes)
	}
	if !found || until != 0 && n.left.Zxid == 0 {
		return fmt.Errorf("the history of %s does not reach back that far, or this login may not read it: version %d is missing",
			n.Path, n.Version)
	}
	return nil
}

// findOld returns the change that wrote the data which the first change after the point has replaced.
func (n *node) findOld(changes []history.Change) (old history.Change, found bool) {
	next := slices.IndexFunc(changes, func(c history.Change) bool { return c.Zxid == n.First })
	for i := next - 1; i >= 0 && changes[i].Number+1 == changes[i+1].Number; i-- {
		if changes[i].Kind != sdk.ACLChanged {
			return changes[i], changes[i].HasData() && changes[i].Version == n.Version
		}
	}
	return old, false
}

// isRestored reports whether the node has the data of the point.
func (n *node) isRestored() bool {
	return n.live != nil && subtree.SameData(n.live.Data, n.old.Data)
}

// hasLaterChange reports whether a node is neither as the reverted transactions have found it, nor as they have left it. An
// ACL counts only if the revert would delete its node, because other nodes keep their ACLs.
func (n *node) hasLaterChange(until int64) bool {
	switch {
	case n.live == nil:
		return !n.Added && n.left.HasData()
	case n.live.IsTransient():
		return n.live.Stat.Mzxid > until
	case !n.Added && n.isRestored():
		return false
	}
	return !n.left.HasData() || !subtree.SameData(n.live.Data, n.left.Data) || n.Added && n.aclZxid > until
}

// choose decides what happens to each node. Parents come first in nodes.
func (r *Rollback) choose(ctx context.Context, nodes []*node) error {
	var chosen []*node
	var expired []string
	deletedBelow, createdBelow := make(map[string]int32), make(map[string]bool)
	for _, n := range slices.Backward(nodes) {
		parent, _ := sdk.SplitPath(n.Path)
		r.aclZxids[n.Path] = n.aclZxid
		switch {
		case r.Until != 0 && n.hasLaterChange(r.Until):
			r.later = append(r.later, n.Path)
			continue
		case n.Added && n.live == nil:
			continue
		case n.live != nil && n.live.IsTransient() && !n.Added && n.live.Stat.Czxid > r.To:
			return fmt.Errorf("an ephemeral node has taken the place of %s", n.Path)
		case n.live != nil && n.live.IsTransient():
			r.Spared = append(r.Spared, n.Path)
			continue
		case n.Added && n.live.Stat.NumChildren > deletedBelow[n.Path]:
			if r.Until != 0 && len(n.live.Data) > 0 && string(n.live.Data) != "{}" { // its data would stay
				r.later = append(r.later, r.laterChild(ctx, n.Path, nodes))
			}
			r.Spared = append(r.Spared, n.Path)
			continue
		case n.Added:
			deletedBelow[parent]++
		case n.isRestored():
			continue
		case n.live == nil && (n.Expired || n.deleted != nil && n.deleted.Lease != 0) && !createdBelow[n.Path]:
			expired = append(expired, n.Path)
			continue
		case n.live == nil:
			createdBelow[parent] = true
		}
		chosen = append(chosen, n)
	}
	if len(r.Spared) > 0 {
		r.warn("nodes that stay, because they are ephemeral, or have ephemeral or later nodes below them: %d, such as %s", len(r.Spared), r.Spared[0])
	}
	if len(expired) > 0 {
		r.warn("nodes that are not restored, because they had a lease or have expired: %d, such as %s", len(expired), expired[0])
	}
	slices.Reverse(chosen)
	return r.protect(ctx, chosen)
}

// protect makes the targets, and notes the earlier data that would get new readers.
func (r *Rollback) protect(ctx context.Context, nodes []*node) error {
	protections, err := subtree.Parallel(ctx, nodes, func(ctx context.Context, n *node) (p history.Protection, err error) {
		if n.Added {
			return p, nil
		}
		p, err = history.ProtectionOf(ctx, knownACL{r.client, n}, n.Path, n.old, n.live != nil)
		if _, hidden := errors.AsType[*history.HiddenReaderError](err); hidden {
			err = fmt.Errorf("%w: use the --auth of one", err)
		}
		return p, err
	})
	if err != nil {
		return err
	}
	acls := make(map[string][]sdk.ACL) // of new nodes, as far as they are known
	for i, n := range nodes {
		t := dirimport.Target{Path: n.Path, Live: n.live, Delete: n.Added, Data: n.old.Data, ACL: protections[i].ACL}
		if n.live == nil && n.deleted != nil {
			t.Attributes = *n.deleted
			if err := r.inheritACL(ctx, &t, acls); err != nil {
				return err
			}
		}
		r.Targets = append(r.Targets, t)
		if protections[i].NewReaders {
			r.Exposed = append(r.Exposed, fmt.Sprintf("%s now has readers that could not read version %d", n.Path, n.Version))
		}
		if protections[i].NewACL {
			r.warn("%s gets a new ACL, because the history cannot give you its former protection", n.Path)
		}
	}
	return nil
}

// knownACL answers the question for the present ACL of a node, which came with its data, without a request.
type knownACL struct {
	history.Client
	node *node
}

// Do implements history.Client.
func (k knownACL) Do(ctx context.Context, op sdk.Op) (sdk.Result, error) {
	if live := k.node.live; live != nil && op.Kind == sdk.OpGetACL && op.Path == k.node.Path {
		return sdk.Result{ACL: live.ACL, Stat: live.Stat}, nil
	}
	return k.Client.Do(ctx, op)
}

// inheritACL names the parent's ACL for a container or a node with a time to live, because only a put inherits by itself.
func (r *Rollback) inheritACL(ctx context.Context, t *dirimport.Target, acls map[string][]sdk.ACL) (err error) {
	parent, _ := sdk.SplitPath(t.Path)
	if t.ACL == nil && (t.TTL > 0 || t.Container) {
		if acls[parent] == nil {
			err = timeout.Step(ctx, func(ctx context.Context) (err error) {
				acls[parent], err = sdk.InheritedACL(ctx, r.client, t.Path)
				return err
			})
		}
		t.ACL = acls[parent]
	}
	acls[t.Path] = t.ACL
	if t.ACL == nil {
		acls[t.Path] = acls[parent]
	}
	return err
}

// laterChild returns a child of a node that is not among the nodes of a revert, or else the node.
func (r *Rollback) laterChild(ctx context.Context, path string, nodes []*node) string {
	names, _, _ := r.client.Children(ctx, path)
	for _, name := range names {
		child := sdk.JoinPath(path, name)
		if _, own := slices.BinarySearchFunc(nodes, child, func(n *node, path string) int { return subtree.ComparePaths(n.Path, path) }); !own {
			return child
		}
	}
	return path
}
