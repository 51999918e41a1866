package subtree

import (
	"context"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// inheritACLs gives each new node for which the copy has no ACL that of its parent. Parents come first.
func (p *Plan) inheritACLs(ctx context.Context, pairs []*pair) error {
	h := heirs{cluster: p.cluster, substitutes: make(map[*pair][]sdk.ACL)}
	for _, n := range pairs {
		if n.model = n; n.change != create || n.parent == nil {
			continue
		}
		from := n.parent.model
		if n.copied.ACL == nil {
			if err := h.inherit(ctx, n, from); err != nil {
				return err
			}
		} else if n.copied.Above && !isOpen(from.laterACL()) {
			n.model = from // n has the ACL of one node below it, which may admit more clients than the others should
		}
	}
	return nil
}

// heirs remembers what it has asked the server about the ACLs that it hides.
type heirs struct {
	cluster       *Cluster
	asked, hasPut bool
	substitutes   map[*pair][]sdk.ACL // what sdk.InheritedACL has returned for them
}

// inherit gives a new node the ACL of another.
func (h *heirs) inherit(ctx context.Context, n, from *pair) (err error) {
	acl := from.laterACL()
	if from.finalACL() == nil && (acl == nil || HidesHashes(acl)) {
		if !h.asked {
			if h.hasPut, err = h.cluster.raisesSequences(ctx, n.path); err != nil {
				return err
			}
			h.asked = true
		}
		n.model = from
		if h.hasPut && n.copied.TTL == 0 && !n.copied.Container && (n.parent == from || n.parent.byPut) {
			n.byPut = true
			return nil
		}
		if acl = h.substitutes[from]; acl == nil {
			if acl, err = sdk.InheritedACL(ctx, h.cluster.client, n.path); err != nil {
				return fmt.Errorf("create %s: %w", n.path, err)
			}
			h.substitutes[from] = acl
		}
	}
	heir := *n.copied
	heir.ACL, n.copied = acl, &heir
	return nil
}

func isOpen(acl []sdk.ACL) bool { return slices.Equal(acl, sdk.OpenACL()) }
