package subtree

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/access/acltext"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk"
)

// Export holds a subtree in the format of 'grove export'.
type Export struct {
	Ephemerals []string // nodes that are left out, because they belong to sessions or leases
	NoInstant  bool     // the server cannot read several nodes at one instant

	root  string
	nodes []exportedNode
}

// HiddenACLError is the path of a node whose ACL the server shows only in part.
type HiddenACLError string

// Error names the node.
func (e HiddenACLError) Error() string {
	return "the server hides a part of the ACL of " + string(e) + ", because you may not change it"
}

// DoubtError says why an export would not show the whole subtree at one instant.
type DoubtError struct{ error }

// ExportOptions say how [Cluster.Export] reads.
type ExportOptions struct {
	WithoutACL bool
	NodeByNode bool // accept part of a transaction, and a subtree without its hidden nodes
}

// Export reads a subtree at one instant, or node by node from a server that has no multiRead.
func (c *Cluster) Export(ctx context.Context, root string, options ExportOptions) (*Export, error) {
	read := c.ReadAtOnce
	if options.NodeByNode {
		read = c.Read
	}
	s, err := read(ctx, root, Extent{})
	if err != nil && !errors.Is(err, errNoMultiRead) {
		return nil, err
	}
	if s.Doubt != nil && !options.NodeByNode {
		return nil, DoubtError{s.Doubt}
	}
	export, failed := c.ExportOf(ctx, s, options.WithoutACL)
	if failed == nil {
		export.NoInstant = err != nil
	}
	return export, failed
}

// ExportOf converts a snapshot, and takes its nodes away.
func (c *Cluster) ExportOf(ctx context.Context, s *Snapshot, withoutACL bool) (*Export, error) {
	root, paths, live := s.Root, s.Paths, s.Nodes
	implied := impliedSequences(paths, live)
	open, err := c.openNodes(ctx, root, paths, live)
	if err != nil {
		return nil, err
	}
	export := &Export{root: root}
	for i, n := range live {
		if n != nil && n.IsTransient() {
			export.Ephemerals = append(export.Ephemerals, paths[i])
		} else if n != nil {
			node, err := exported(paths[i], n, withoutACL || open[paths[i]] && open[ParentOf(paths[i])], implied[paths[i]])
			if err != nil {
				return nil, err
			}
			export.nodes, live[i] = append(export.nodes, node), nil
		}
	}
	return export, nil
}

// openNodes returns the paths that have the open ACL, in a subtree and directly above it. A file needs no ACL for an open
// node below an open parent.
func (c *Cluster) openNodes(ctx context.Context, root string, paths []string, live []*Live) (map[string]bool, error) {
	open, above := make(map[string]bool), cmp.Or(ParentOf(root), "/")
	for i, n := range live {
		open[paths[i]] = n != nil && IsOpen(n.ACL)
	}
	return open, timeout.Step(ctx, func(ctx context.Context) error {
		acl, _, err := c.client.GetACL(ctx, above)
		open[above] = IsOpen(acl)
		if errors.Is(err, sdk.CodeNoAuth) || errors.Is(err, sdk.CodeNoNode) {
			return nil
		}
		return err
	})
}

// Len returns the number of nodes in the file.
func (e *Export) Len() int { return len(e.nodes) }

// Paths returns the paths of the nodes in the file.
func (e *Export) Paths() []string {
	paths := make([]string, len(e.nodes))
	for i := range e.nodes {
		paths[i] = e.nodes[i].Path
	}
	return paths
}

// WriteYAML writes the file as YAML.
func (e *Export) WriteYAML(out io.Writer) error { return writeYAMLNodes(out, e.nodes) }

// WriteJSON writes the file as JSON. Its first node records the names of the spaces, by their roots.
func (e *Export) WriteJSON(out io.Writer, spaces map[string]string) error {
	if len(e.nodes) > 0 {
		e.nodes[0].Spaces = spaces
	}
	return writeJSONNodes(out, e.nodes)
}

// MovedTo returns the nodes that an import of the file would read, with another path in place of the root.
func (e *Export) MovedTo(root string) ([]Node, error) {
	nodes := make([]Node, len(e.nodes))
	for i, n := range e.nodes {
		n.Path = Rebase(n.Path, e.root, root)
		var err error
		if nodes[i], err = n.decode(); err != nil {
			return nil, fmt.Errorf("%s: %w", n.Path, err)
		}
		if n.Path == root && IsOpen(nodes[i].ACL) { // the new place decides
			nodes[i].ACL = nil
		}
	}
	return nodes, nil
}

// impliedSequences returns the counters that an import gives to the parents if the file has none.
func impliedSequences(paths []string, live []*Live) map[string]int64 {
	children, implied := make(map[string]int64), make(map[string]int64)
	for i, n := range live {
		if n != nil && !n.IsTransient() {
			parent, _ := sdk.SplitPath(paths[i])
			children[parent]++
			implied[parent] = max(implied[parent], children[parent], SequenceAfter(paths[i]))
		}
	}
	return implied
}

// exported converts a node for the file.
func exported(path string, live *Live, withoutACL bool, impliedSequence int64) (exportedNode, error) {
	n := exportedNode{Path: path, Container: live.Container}
	if live.Lease == 0 { // otherwise the file needs the node only for its children
		n.setData(live.Data)
	}
	if live.TTL > 0 {
		n.TTL = (time.Duration(live.TTL) * time.Millisecond).String()
	}
	if live.Sequence != impliedSequence {
		n.Sequence = new(min(live.Sequence, sdk.MaxSequence))
	}
	if withoutACL {
		return n, nil
	}
	if HidesHashes(live.ACL) {
		return n, HiddenACLError(path)
	}
	n.ACL = acltext.Format(live.ACL)
	return n, nil
}
