package dirimport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/historypolicy"
	"github.com/grove-coordination/grove/cmd/internal/data/protection"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk"
)

// Copy describes a subtree as the source of an import.
type Copy struct {
	Client Session // of another cluster; nil for that of the import
	From   string

	Recursive       bool
	Move            bool // the same transaction deletes the source
	Parents         bool // create the missing parents of the destination
	AllowNewReaders bool

	snapshot *subtree.Snapshot // of the current attempt
	leftOut  []string          // its ephemeral nodes
}

func (im *Import) moves() bool { return im.Copy != nil && im.Copy.Move }

// CheckRoot refuses a path that is invalid, or has nodes of the server below it.
func CheckRoot(root string) error {
	if root == "/" || sdk.Below(root, sdk.GroveRoot) || sdk.Below(root, sdk.ZooKeeperRoot) {
		return fmt.Errorf("%s holds the server's own nodes; choose a path such as /config", root)
	}
	return sdk.ValidatePath(root)
}

// ReadTree reads a subtree at one instant, with all writes that were acknowledged before. The caller looks at the Doubt.
func ReadTree(ctx context.Context, c Session, root string, extent subtree.Extent, progress subtree.Progress) (*subtree.Snapshot, error) {
	defer timeout.Pause(ctx)()
	cluster, err := Open(ctx, c, progress)
	if err == nil {
		err = timeout.Step(ctx, func(ctx context.Context) error { return c.Sync(ctx, root) })
	}
	if err != nil {
		return nil, err
	}
	extent.Limited = true
	s, err := cluster.ReadAtOnce(ctx, root, extent)
	if err != nil {
		return nil, err
	}
	for _, n := range s.Nodes {
		if n != nil && n.Revision != 0 { // the data of an etcd root is an sdk.KeyRetention, which is valid only there
			n.Data = nil
		}
	}
	return s, nil
}

// readOriginals sets the Source of a copy.
func (im *Import) readOriginals(ctx context.Context) (err error) {
	cp := im.Copy
	if from, to := cp.From, im.Root; cp.Client == nil && (from == to || cp.Recursive && (sdk.Below(from, to) || sdk.Below(to, from))) {
		return fmt.Errorf("%s and %s overlap; use a third path in between", from, to)
	}
	cp.leftOut = nil
	if cp.Move { // the transaction checks that no node has changed
		cp.snapshot, err = im.cluster.Read(ctx, cp.From, subtree.Extent{Limited: true})
	} else {
		cp.snapshot, err = ReadTree(ctx, cmp.Or(cp.Client, im.Client), cp.From, subtree.Extent{OnlyRoot: !cp.Recursive}, im.Progress)
	}
	if errors.Is(err, sdk.CodeNoNode) && cp.Move {
		return fmt.Errorf("%w; if an earlier move got no answer, look at %s", err, im.Root)
	} else if err != nil {
		return err
	} else if cp.snapshot.Doubt != nil {
		return cp.snapshot.Doubt
	}
	entries := make(map[string]*entry)
	for i, n := range cp.snapshot.Nodes {
		path := cp.snapshot.Paths[i]
		above, name := sdk.SplitPath(path)
		parent := entries[above]
		switch {
		case n == nil, i > 0 && parent == nil:
			continue
		case (cp.Move || i == 0) && n.IsTransient(), cp.Move && n.Lease != 0:
			return fmt.Errorf("%s is ephemeral: it belongs to a session or a lease; stop the client that holds it", path)
		case cp.Move && n.Revision != 0:
			return fmt.Errorf("%s is the root of etcd's keys, whose revisions cannot move", path)
		case !cp.Recursive && n.Stat.NumChildren > 0:
			return fmt.Errorf("%s has children, which only --recursive copies", path)
		case n.IsTransient():
			cp.leftOut = append(cp.leftOut, path)
			continue
		case n.Lease != 0: // the copy needs the node only for its children
			cp.leftOut, n.Data = append(cp.leftOut, path), nil
		}
		e := &entry{file: path, data: n.Data, children: make(map[string]*entry), original: n, ownACL: true}
		if protection.Admits(n.ACL, sdk.OpenACL()[0]) { // otherwise a dry run does not show the data
			e.mode = 0o644
		}
		entries[path] = e
		if parent != nil {
			parent.children[name], e.ownACL = e, !slices.Equal(n.ACL, parent.original.ACL)
		} else {
			shared := cp.AllowNewReaders && isOfClosedRoot(n.ACL)
			e.ownACL = !shared && (cp.Move || !slices.Equal(n.ACL, sdk.OpenACL()))
		}
	}
	if im.MaxBytes > 0 && len(entries)*len(im.Root) > im.MaxBytes {
		return subtree.ErrTooLarge
	}
	im.Source = &Source{top: entries[cp.From]}
	if im.Delete && im.Source.top.isHollow() {
		return fmt.Errorf("%s is empty, and --delete refuses an empty source; 'grove delete --recursive' deletes a subtree", cp.From)
	}
	return nil
}

// completeCopy adds what nodes have and files lack to a plan: ACLs, kinds and counters. zxid precedes the reads.
func (im *Import) completeCopy(ctx context.Context, plan *Plan, top *pair, zxid int64) error {
	cp := im.Copy
	if cp.Move && top.live != nil {
		return fmt.Errorf("%s exists, and a move replaces no node", im.Root)
	}
	if top.live != nil && top.live.Stat.NumChildren > 0 && len(top.source.children) == 0 && len(top.source.data) > 0 {
		_, name := sdk.SplitPath(cp.From)
		return fmt.Errorf("%s has children, and %s has only data; the destination is the path of the copy, such as %s, and 'grove set' "+
			"replaces the data of a parent", im.Root, cp.From, sdk.JoinPath(im.Root, name))
	}
	spaces, err := protection.SpaceRoots(ctx, im.Client)
	if err != nil {
		return err
	}
	fromSpaces := spaces
	if cp.Client != nil {
		if fromSpaces, err = protection.SpaceRoots(ctx, cp.Client); err != nil {
			return err
		}
	}
	var heirs []string
	var parents []sdk.Op
	if top.live == nil {
		if err := timeout.Step(ctx, func(ctx context.Context) (err error) {
			parents, err = im.readAbove(ctx, plan, spaces)
			return err
		}); err != nil {
			return err
		}
	}
	var copies []protection.Copied
	for _, c := range plan.Changes {
		if c.Do == remove {
			continue
		}
		c.From, c.File = c.File, ""
		if isIn(c.From, fromSpaces) && !isIn(c.Path, spaces) && c.Do == create && subtree.IsOpen(c.node.source.original.ACL) {
			c.node.source.ownACL = false // only the roles of the space have protected the original
			heirs = append(heirs, c.Path)
		}
		if err := c.fixCopy(plan.acls, slices.Contains(spaces, c.Path)); err != nil {
			return err
		}
		c.fixed, parents = append(parents, c.fixed...), nil
		copies = append(copies, protection.Copied{
			From: c.From, To: c.Path, FromACL: c.node.source.original.ACL, ToACL: plan.acls[c.Path], Empty: len(c.data) == 0, Moved: cp.Move,
		})
	}
	if cp.Move {
		plan.ClosesNodes = slices.ContainsFunc(heirs, func(path string) bool {
			return !subtree.IsOpen(plan.acls[path]) && !isOfClosedRoot(plan.acls[path])
		})
		plan.notice("nodes that leave their space, and get the ACL of their new parent in place of the open ACL", heirs)
	}
	if plan.readers, err = protection.NewReaders(ctx, cmp.Or(cp.Client, im.Client), im.Client, copies); err != nil {
		return err
	}
	plan.Notices = append(plan.Notices, plan.readers.Warnings...)
	plan.notice("ephemeral nodes that are left out", cp.leftOut)
	plan.notice("nodes that keep a TTL or a kind that their originals do not have", plan.otherKinds)
	if cp.Move {
		return im.planDelete(ctx, plan, zxid)
	}
	return nil
}

// isOfClosedRoot reports whether an ACL is inherited from a closed root. With AllowNewReaders, a copy replaces that ACL.
func isOfClosedRoot(acl []sdk.ACL) bool { return slices.Equal(acl, []sdk.ACL{{Identity: sdk.Anyone}}) }

func isIn(path string, roots []string) bool {
	return slices.ContainsFunc(roots, func(root string) bool { return sdk.Below(path, root) })
}

func (p *Plan) notice(what string, paths []string) {
	if len(paths) > 0 {
		p.Notices = append(p.Notices, fmt.Sprintf("%s: %d, such as %s", what, len(paths), paths[0]))
	}
}

// readAbove notes the ACL that a new root can inherit, and returns the operations that create its missing parents.
func (im *Import) readAbove(ctx context.Context, plan *Plan, spaces []string) (ops []sdk.Op, err error) {
	missing, err := sdk.MissingParents(ctx, im.Client, im.Root)
	if err != nil {
		return nil, err
	}
	parent, _ := sdk.SplitPath(im.Root)
	if len(missing) > 0 && !im.Copy.Parents {
		return nil, fmt.Errorf("%s: %w; --parents creates the missing parents", missing[0], sdk.CodeNoNode)
	} else if len(missing) > 0 {
		ops = []sdk.Op{{Kind: sdk.OpCheckAbsent, Path: parent}, {Kind: sdk.OpPut, Path: parent}}
	}
	if slices.ContainsFunc(missing, func(path string) bool { return slices.Contains(spaces, path) }) {
		plan.acls[parent] = sdk.OpenACL() // a space inherits no ACL from above
		return ops, nil
	}
	nearest, _ := sdk.SplitPath(append(missing, im.Root)[0])
	if plan.acls[parent], _, err = im.Client.GetACL(ctx, cmp.Or(nearest, "/")); errors.Is(err, sdk.CodeNoAuth) {
		err = nil // only an open root inherits that ACL, and it has no readers to gain
	}
	return ops, err
}

// fixCopy sets the operations of a create or a set, and adds the ACL of a new node to acls. Parents come first.
func (c *Change) fixCopy(acls map[string][]sdk.ACL, beginsSpace bool) error {
	source, original := c.node.source, c.node.source.original
	c.fixed = c.ops()
	if len(source.children) > 0 { // rules take an empty parent for no value
		c.fixed = slices.DeleteFunc(c.fixed, func(op sdk.Op) bool { return op.Kind == sdk.OpCheckBelow })
	}
	if c.Do == set { // a version repeats after a delete and a create
		c.fixed = slices.Insert(c.fixed, 0, sdk.Op{Kind: sdk.OpCheckZxid, Path: c.Path, Zxid: c.node.live.Stat.Mzxid})
		return nil
	}
	parent, _ := sdk.SplitPath(c.Path)
	acl, inherited := acls[parent], acls[parent]
	if beginsSpace {
		inherited = sdk.OpenACL()
	}
	if source.ownACL || beginsSpace {
		acl = original.ACL
	}
	acls[c.Path] = acl
	if original.TTL > 0 || original.Container || !slices.Equal(acl, inherited) { // otherwise the put inherits the ACL
		if acl == nil || subtree.HidesHashes(acl) {
			return fmt.Errorf("%s cannot get its ACL: the server hides a part of it, because you may not change it", c.Path)
		}
		node := subtree.Node{Path: c.Path, Data: c.data, Attributes: original.Attributes}
		c.fixed[slices.IndexFunc(c.fixed, func(op sdk.Op) bool { return op.Kind == sdk.OpPut })] = node.CreateOp(acl)
	}
	if lacks := min(original.Sequence, sdk.MaxSequence) - int64(len(source.children)); lacks > 0 { // each new child counts too
		c.fixed = append(c.fixed, sdk.Op{Kind: sdk.OpRaiseSequence, Path: c.Path, Sequence: lacks})
	}
	if next := subtree.SequenceAfter(c.Path); next > 0 && c.parent == nil { // or the parent would give out this name again
		c.fixed = append(c.fixed, sdk.Op{Kind: sdk.OpRaiseSequence, Path: cmp.Or(parent, "/"), Sequence: next})
	}
	return nil
}

// planDelete adds the delete of the source to a move. It comes first, so that a quota has room for the new nodes.
func (im *Import) planDelete(ctx context.Context, plan *Plan, zxid int64) error {
	s := im.Copy.snapshot
	left, err := protection.LeftBehind(ctx, im.Client, s.Paths, func(path string) string { return subtree.Rebase(path, s.Root, im.Root) })
	if err != nil {
		return err
	}
	var policies []historypolicy.Policy
	_ = timeout.Step(ctx, func(ctx context.Context) (err error) { // not every user may list them
		policies, err = historypolicy.List(ctx, im.Client)
		return err
	})
	for _, p := range policies {
		if protection.StaysBehind(p.Path, s.Root, im.Root) {
			left = append(left, "the history policy of "+p.Path)
		}
	}
	for _, name := range left {
		plan.Notices = append(plan.Notices, name+" stays at the old path")
	}
	if s.Nodes[0].Stat.Mzxid > zxid {
		return fmt.Errorf("%w, at %s", ErrChangedMeanwhile, s.Root)
	}
	ops := []sdk.Op{{Kind: sdk.OpCheckZxid, Path: s.Root, Zxid: s.Nodes[0].Stat.Mzxid}, {Kind: sdk.OpCheckBelow, Path: s.Root, Zxid: zxid}}
	if !im.checksStats(ctx) {
		plan.Notices = append(plan.Notices, "this cluster cannot check that no ACL changes during the move")
	} else {
		for i, n := range s.Nodes {
			if n != nil {
				ops = append(ops, sdk.Op{Kind: sdk.OpCheckStat, Path: s.Paths[i], Version: n.Stat.Version, Stat: &n.Stat})
			}
		}
	}
	ops = append(ops, sdk.Op{Kind: sdk.OpDeleteTree, Path: s.Root})
	plan.moved = len(plan.Changes) - 1
	plan.Changes = slices.Insert(plan.Changes, 0, &Change{Do: remove, Path: s.Root, fixed: ops, node: &pair{path: s.Root, live: s.Nodes[0]}})
	return nil
}
