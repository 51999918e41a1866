package migration

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

const (
	// keeperRoot has the nodes with which ClickHouse Keeper describes itself. A copy of them would announce its features.
	keeperRoot = "/keeper"
	// containerOwner is the owner in the Stat of Keeper's containers.
	containerOwner = math.MinInt64
)

// Copied says what was taken over from ClickHouse Keeper.
type Copied struct {
	Nodes      int         `json:"nodes"`
	Ephemerals []string    `json:"ephemerals,omitempty"` // that are left out
	Gaps       []string    `json:"gaps,omitempty"`       // nodes whose next sequential child may skip numbers
	Left       []core.Left `json:"left,omitempty"`       // what clients cannot use as they could before
}

// keeperNode is a node as Keeper has shown it.
type keeperNode struct {
	path  string
	data  []byte
	acl   []sdk.ACL
	stat  sdk.Stat
	next  int32 // the number of its next sequential child
	exact bool  // otherwise next may be higher than Keeper's
}

// ReadKeeper copies the tree of a running ClickHouse Keeper, and changes nothing in it. Keeper shows no consistent view of
// several nodes, so ReadKeeper looks at each one twice, and fails if one has changed. Copies of one tree are equal.
func ReadKeeper(ctx context.Context, from *client.Client) (*core.Imported, Copied, error) {
	nodes, err := walkKeeper(ctx, from)
	if err == nil {
		err = checkUnchanged(ctx, from, nodes)
	}
	if err != nil {
		return nil, Copied{}, err
	}
	var zxid int64
	for _, n := range nodes {
		zxid = max(zxid, n.stat.Mzxid, n.stat.Pzxid)
	}
	state, copied := core.NewImported(zxid), Copied{}
	state.CloseWayBack()
	for _, n := range nodes {
		node := txn.ForeignNode{Path: n.path, Data: n.data, ACL: n.acl, Stat: n.stat, Container: n.stat.EphemeralOwner == containerOwner}
		if n.stat.EphemeralOwner != 0 && !node.Container {
			copied.Ephemerals = append(copied.Ephemerals, n.path)
			continue
		}
		if len(n.acl) == 0 { // Keeper stores no list for a node that is open to all
			node.ACL = sdk.OpenACL()
		}
		node.Stat.EphemeralOwner, node.Stat.Cversion = 0, n.next
		if err := state.Node(&node); err != nil {
			return nil, Copied{}, err
		}
		if copied.Nodes++; !n.exact {
			copied.Gaps = append(copied.Gaps, n.path)
		}
	}
	skipped, err := belowZooKeeper(ctx, from)
	if err != nil {
		return nil, Copied{}, fmt.Errorf("the node %q: %w", sdk.ZooKeeperRoot, err)
	}
	if copied.Left = state.Left(wire.DefaultFrameLimit); len(skipped) > 0 {
		copied.Left = append(copied.Left, core.Left{What: "subtrees in /zookeeper, which Grove reserves", Count: len(skipped), Paths: skipped})
	}
	return state, copied, nil
}

// belowZooKeeper returns the children of /zookeeper that a client has made. For Keeper that path is an ordinary one.
func belowZooKeeper(ctx context.Context, from *client.Client) (paths []string, err error) {
	names, _, err := from.Children(ctx, sdk.ZooKeeperRoot)
	if errors.Is(err, sdk.CodeNoNode) {
		return nil, nil
	}
	for _, name := range slices.Sorted(slices.Values(names)) {
		if name != "quota" && name != "config" {
			paths = append(paths, sdk.JoinPath(sdk.ZooKeeperRoot, name))
		}
	}
	return paths, err
}

// walkKeeper reads all nodes, level by level. It leaves out Keeper's own, and those inherited from ZooKeeper.
func walkKeeper(ctx context.Context, from *client.Client) (nodes []*keeperNode, err error) {
	if err := from.Sync(ctx, "/"); err != nil {
		return nil, err
	}
	reader := &keeperReader{from: from, nodes: map[string]*keeperNode{}}
	levels, err := subtree.ListByDepth(ctx, reader, "/", keeperRoot, sdk.ZooKeeperRoot)
	for _, path := range slices.Concat(levels...) {
		nodes = append(nodes, reader.nodes[path])
	}
	return nodes, err
}

// keeperReader reads each node whose children a walk asks for. A walk that listed the paths first would miss a child that a
// client creates before its parent is read.
type keeperReader struct {
	from *client.Client

	mu    sync.Mutex // guards nodes
	nodes map[string]*keeperNode
}

// Children implements subtree.ChildLister.
func (r *keeperReader) Children(ctx context.Context, path string) ([]string, sdk.Stat, error) {
	n := &keeperNode{path: path}
	children, err := n.read(ctx, r.from)
	slices.Sort(children)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.nodes[path] = n
	return children, n.stat, n.explain(err)
}

// read fills in a node, and returns its children. It takes the Stat first, so that a later one shows every other change.
func (n *keeperNode) read(ctx context.Context, from *client.Client) (children []string, err error) {
	if n.data, n.stat, err = from.Get(ctx, n.path); err != nil {
		return nil, err
	}
	if n.acl, _, err = from.GetACL(ctx, n.path); err != nil {
		return nil, err
	}
	if n.stat.NumChildren > 0 || n.path == "/" {
		if children, _, err = from.Children(ctx, n.path); err != nil {
			return nil, err
		}
	}
	n.next, n.exact, err = counter{from, n.path}.find(ctx, n.stat)
	return children, err
}

var errChanged = errors.New("it has changed during the copy: stop all clients of Keeper, wait until their sessions have ended, and try again")

// checkUnchanged returns an error if a node differs from what was read.
func checkUnchanged(ctx context.Context, from *client.Client, nodes []*keeperNode) error {
	if err := from.Sync(ctx, "/"); err != nil {
		return err
	}
	_, err := subtree.Parallel(ctx, nodes, func(ctx context.Context, n *keeperNode) (none struct{}, _ error) {
		stat, exists, err := from.Exists(ctx, n.path)
		if err == nil && (!exists || stat != n.stat) {
			err = errChanged
		}
		return none, n.explain(err)
	})
	return err
}

// explain adds the node's path to an error, and says what the user can do. It returns nil for nil.
func (n *keeperNode) explain(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, sdk.CodeNoNode):
		err = errChanged
	case errors.Is(err, sdk.CodeNoAuth):
		err = errors.New("its ACL forbids reading it: name ClickHouse's identity or Keeper's superuser with --auth")
	}
	return fmt.Errorf("the node %.200q: %w", n.path, err)
}
