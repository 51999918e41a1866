package dirimport

import (
	"context"
	"fmt"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
)

// inheritACLs gives each new node whose record has no ACL that of the Restore, or of its parent. Parents come first.
func (im *Import) inheritACLs(ctx context.Context, pairs []*pair) error {
	substitutes := make(map[*pair][]sdk.ACL)
	for _, n := range pairs {
		n.model = n
		if n.do != create || n.parent == nil {
			continue
		}
		switch from := n.parent.model; {
		case n.record.ACL == nil && im.Restore.ACL != nil:
			n.inherited = im.Restore.ACL
		case n.record.ACL == nil:
			if err := im.inherit(ctx, n, from, substitutes); err != nil {
				return err
			}
		case n.record.Above && !subtree.IsOpen(from.laterACL()):
			n.model = from // n has the ACL of one node below it, which may admit more clients than the others should
		}
	}
	return nil
}

// inherit gives a new node the ACL of another node. substitutes caches sdk.InheritedACL for the ACLs that the server hides.
func (im *Import) inherit(ctx context.Context, n, from *pair, substitutes map[*pair][]sdk.ACL) (err error) {
	acl := from.laterACL()
	if from.finalACL() == nil && (acl == nil || subtree.HidesHashes(acl)) {
		n.model = from
		if im.cluster.TellsKinds() && n.record.TTL == 0 && !n.record.Container && (n.parent == from || n.parent.byPut) {
			n.byPut = true
			return nil
		}
		if acl = substitutes[from]; acl == nil {
			if acl, err = sdk.InheritedACL(ctx, im.Client, n.path); err != nil {
				return fmt.Errorf("create %s: %w", n.path, err)
			}
			substitutes[from] = acl
		}
	}
	n.inherited = acl
	return nil
}
