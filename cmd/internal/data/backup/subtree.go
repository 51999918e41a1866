package backup

import (
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// reserved are nodes that belong to the cluster, with its members and quotas, and the history that the server writes.
var reserved = []string{sdk.ZooKeeperRoot, history.Root}

func isBelow(path, root string) bool { return root == "/" || sdk.Below(path, root) }

// Subtree returns the copy that makes the nodes at and below root equal to those of a backup.
func Subtree(state *core.Detached, root string) (*subtree.Copy, error) {
	if err := sdk.ValidatePath(root); err != nil {
		return nil, err
	}
	for _, own := range reserved {
		if isBelow(root, own) {
			return nil, fmt.Errorf("%s cannot be restored: the nodes below %s belong to the running cluster", root, own)
		}
	}
	c, found := &subtree.Copy{Exact: true, Root: root, Skip: reserved}, false
	err := state.Export(func(n *txn.ForeignNode) error {
		above := n.Path != root && isBelow(root, n.Path)
		if !above && !isBelow(n.Path, root) || slices.ContainsFunc(reserved, func(own string) bool { return isBelow(n.Path, own) }) {
			return nil
		}
		found = found || n.Path == root
		if n.Stat.EphemeralOwner != 0 || n.Lease != 0 && n.Stat.NumChildren == 0 {
			if n.Path == root {
				return fmt.Errorf("%s cannot be restored: it belongs to a session or a lease", root)
			}
			c.Ephemerals = append(c.Ephemerals, n.Path)
			return nil
		}
		attributes := sdk.Attributes{Sequence: min(n.Sequence, sdk.MaxSequence), TTL: n.TTL, Container: n.Container}
		node := subtree.Node{Path: n.Path, Data: n.Data, ACL: n.ACL, Attributes: attributes, Above: above}
		if n.Lease != 0 { // only its children come back
			node.Data, node.Above = nil, true
		}
		c.Nodes = append(c.Nodes, node)
		return nil
	})
	if err == nil && !found {
		err = fmt.Errorf("the backup has no node %s", root)
	}
	return c, err
}

// KeepAllButKeys changes the copy from a backup that has only the keys below a root. What such a backup lacks stays
// as it is: the ACLs and kinds of the nodes, the data of the root, and everything beside it.
func KeepAllButKeys(c *subtree.Copy, root string) error {
	if !sdk.Below(c.Root, root) {
		return fmt.Errorf("the backup has only etcd's keys: name %s, or a node below it", root)
	}
	c.Exact = false
	for i := range c.Nodes {
		n := &c.Nodes[i]
		if n.Attributes = (sdk.Attributes{}); n.Path == root {
			n.Above = true
		} else {
			n.ACL = nil
		}
	}
	return nil
}
