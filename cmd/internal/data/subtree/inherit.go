package subtree

import (
	"context"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// inheritACLs gives each new node for which the copy has no ACL that of the options, or of its parent. Parents come first.
func (p *Plan) inheritACLs(ctx context.Context, pairs []*pair, options Options) error {
	h := heirs{cluster: p.cluster, substitutes: make(map[*pair][]sdk.ACL)}
	for _, n := range pairs {
		if n.model = n; n.change != create || n.parent == nil {
			continue
		}
		switch from := n.parent.model; {
		case n.copied.ACL == nil && options.ACL != nil:
			n.setACL(options.ACL)
		case n.copied.ACL == nil:
			if err := h.inherit(ctx, n, from); err != nil {
				return err
			}
		case n.copied.Above && !isOpen(from.laterACL()):
			n.model = from // n has the ACL of one node below it, which may admit more clients than the others should
		}
	}
	return nil
}

// setACL gives a new node an ACL, and leaves the caller's copy as it is.
func (p *pair) setACL(acl []sdk.ACL) {
	node := *p.copied
	node.ACL, p.copied = acl, &node
}

// heirs remembers what it has asked the server about the ACLs that it hides.
type heirs struct {
	cluster     *Cluster
	substitutes map[*pair][]sdk.ACL // what sdk.InheritedACL has returned for them
}

// inherit gives a new node the ACL of another.
func (h *heirs) inherit(ctx context.Context, n, from *pair) (err error) {
	acl := from.laterACL()
	if from.finalACL() == nil && (acl == nil || HidesHashes(acl)) {
		n.model = from
		if h.cluster.kinds && n.copied.TTL == 0 && !n.copied.Container && (n.parent == from || n.parent.byPut) {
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
	n.setACL(acl)
	return nil
}

func isOpen(acl []sdk.ACL) bool { return slices.Equal(acl, sdk.OpenACL()) }
