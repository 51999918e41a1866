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
	var closed []string // nodes of the copy that inherit an ACL that is not open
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
			if !n.copied.Above && !isOpen(n.copied.ACL) {
				closed = append(closed, n.path)
			}
		case n.copied.Above && !isOpen(from.laterACL()):
			n.model = from // n has the ACL of one node below it, which may admit more clients than the others should
		}
	}
	if len(closed) > 0 && options.FromFile { // in a file of 0.3.0, a node without an ACL was open
		p.warn("the file has no ACL for %s, such as %s, and the parent's ACL that applies instead is not open; "+
			"'grove import --acl' sets another, such as world:anyone:cdrwa", count(len(closed), "new node"), closed[0])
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
	n.setACL(acl)
	return nil
}

func isOpen(acl []sdk.ACL) bool { return slices.Equal(acl, sdk.OpenACL()) }
