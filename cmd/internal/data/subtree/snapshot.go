package subtree

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire/watchext"
)

// maxReads limits how often a subtree is read again because other clients have changed it.
const maxReads = 8

const (
	batchBytes = 512 << 10 // of a request for several nodes, together with its reply
	opBytes    = 100       // at most, of one read in it beside the path and the data
)

// maxChangedBytes limits the request for the nodes that keep changing, together with its reply. A server accepts 1 MiB.
const maxChangedBytes = 2*batchBytes - 1024

var errKeepsChanging = errors.New("other clients keep changing the subtree, so it cannot be read at one instant")

var errNoMultiRead = fmt.Errorf("this server cannot read several nodes at one instant: %w", sdk.CodeUnimplemented)

// Progress counts the nodes with which long work has done something. It may be nil, and is called concurrently.
type Progress func(verb string, nodes int)

// Add reports nodes.
func (p Progress) Add(verb string, nodes int) {
	if p != nil {
		p(verb, nodes)
	}
}

// Extent says how much of a subtree [Cluster.Read] reads. The zero value is all of it.
type Extent struct {
	OnlyRoot bool
	Limited  bool // fail beyond 65,000 nodes, which a transaction can check, or beyond 1 GiB

	Like *Snapshot // if set, a node shares the memory of its data with an equal node at the same place there
}

// Snapshot holds the nodes of a subtree, parents first.
type Snapshot struct {
	Root  string
	Paths []string
	Nodes []*Live // by the index of the path; nil for a node that was deleted during the read
	Doubt error   // why the nodes may not be all nodes of one instant
}

// Rebase returns the path that a node below from has below to.
func Rebase(path, from, to string) string {
	if path == from {
		return to
	}
	return sdk.JoinPath(to, strings.TrimPrefix(path[len(from):], "/"))
}

type listerFunc func(ctx context.Context, path string) ([]string, sdk.Stat, error)

func (f listerFunc) Children(ctx context.Context, path string) ([]string, sdk.Stat, error) {
	return f(ctx, path)
}

// Read reads a subtree, one node after the other. Of the root / it leaves out that node, /grove and /zookeeper.
func (c *Cluster) Read(ctx context.Context, root string, extent Extent) (s *Snapshot, err error) {
	s = &Snapshot{Root: root, Paths: []string{root}}
	var nodes, bytes atomic.Int64
	var hides atomic.Pointer[string]
	count := func(moreNodes, moreBytes int, err error) error {
		if extent.Limited && (nodes.Add(int64(moreNodes)) >= 65_000 || bytes.Add(int64(moreBytes)) > 1<<30) {
			return fmt.Errorf("%s has more than 65,000 nodes or 1 GiB; choose smaller subtrees", root)
		}
		return err
	}
	if !extent.OnlyRoot {
		s.Paths, err = ListTree(ctx, listerFunc(func(ctx context.Context, path string) ([]string, sdk.Stat, error) {
			names, stat, err := c.client.Children(ctx, path)
			if len(names) < int(stat.NumChildren) {
				hides.Store(&path)
			}
			c.Progress.Add("listed", 1)
			return names, stat, count(len(names), 0, err)
		}), root, sdk.GroveRoot, sdk.ZooKeeperRoot)
		if err != nil {
			return nil, err
		}
	}
	if root == "/" {
		s.Paths = s.Paths[1:]
	}
	if parent := hides.Load(); parent != nil {
		s.Doubt = fmt.Errorf("%s has children that this login may not see", *parent)
	}
	s.Nodes, err = Parallel(ctx, s.Paths, func(ctx context.Context, path string) (*Live, error) {
		n, err := c.Get(ctx, path)
		if n == nil {
			return nil, err
		}
		if like := extent.Like; like != nil {
			i, found := slices.BinarySearchFunc(like.Paths, Rebase(path, root, like.Root), ComparePaths)
			if found && like.Nodes[i] != nil {
				n.ShareData(like.Nodes[i].Data)
			}
		}
		return n, count(0, len(n.Data), nil)
	})
	if err == nil && root != "/" && s.Nodes[0] == nil {
		err = fmt.Errorf("get %s: %w", root, sdk.CodeNoNode)
	}
	return s, err
}

// ReadAtOnce reads a subtree as it is at one instant. If it cannot, the snapshot has a Doubt.
func (c *Cluster) ReadAtOnce(ctx context.Context, root string, extent Extent) (s *Snapshot, err error) {
	changed := make(map[string]bool)
	for range maxReads {
		if s, err = c.Read(ctx, root, extent); err == nil && s.Doubt == nil {
			err = c.confirm(ctx, s, extent.OnlyRoot, changed)
		}
		if err != nil || !errors.Is(s.Doubt, errKeepsChanging) {
			break
		}
	}
	return s, err
}

// confirm reads the nodes again, and sets Doubt unless they are those of one instant. Its first request is that instant, and
// supplies the data of as many nodes as fit. The other nodes must be unchanged. Those that are not get into changed, and the
// next attempt begins with them. Ephemeral nodes may come and go.
func (c *Cluster) confirm(ctx context.Context, s *Snapshot, onlyRoot bool, changed map[string]bool) error {
	children, busy := make(map[string]int32), make(map[string]bool)
	batches, size := [][]int{nil}, 0
	var first, others []int
	for i, path := range s.Paths {
		if changed[path] {
			first = append(first, i)
		} else {
			others = append(others, i)
		}
	}
	for position, i := range append(first, others...) {
		n := s.Nodes[i]
		if n == nil {
			continue
		}
		if n.IsTransient() {
			busy[ParentOf(s.Paths[i])] = true
			continue
		}
		size += opBytes + len(s.Paths[i]) + len(n.Data)
		if size > batchBytes && len(batches[0]) > 0 && (position >= len(first) || size > maxChangedBytes) {
			batches, size = append(batches, nil), opBytes+len(s.Paths[i])+len(n.Data)
		}
		batches[len(batches)-1] = append(batches[len(batches)-1], i)
		children[ParentOf(s.Paths[i])]++
	}
	for number, batch := range batches {
		ops := make([]sdk.Op, len(batch))
		for k, i := range batch {
			ops[k] = sdk.Op{Kind: sdk.OpGetData, Path: s.Paths[i]}
		}
		result, err := c.optional(ctx, sdk.Op{Kind: sdk.OpMultiRead, Ops: ops})
		if errors.Is(err, sdk.CodeUnimplemented) {
			return errNoMultiRead
		} else if err != nil {
			return err
		}
		c.Progress.Add("checked", len(batch))
		for k, now := range result.Multi {
			path, n := ops[k].Path, s.Nodes[batch[k]]
			same := now.Code == sdk.OK && now.Stat.Czxid == n.Stat.Czxid && now.Stat.Aversion == n.Stat.Aversion &&
				(number == 0 || now.Stat.Mzxid == n.Stat.Mzxid)
			if same && !onlyRoot && (now.Stat.NumChildren != children[path] || number > 0 && now.Stat.Pzxid != n.Stat.Pzxid) {
				if same = busy[path]; same {
					same, err = c.hasNoNewChild(ctx, s, path)
				}
			}
			if err != nil {
				return err
			} else if !same {
				s.Doubt, changed[path] = fmt.Errorf("%w, as at %s", errKeepsChanging, path), true
				continue
			}
			earlier := n.Data
			n.Data, n.Stat = now.Data, now.Stat
			n.ShareData(earlier)
		}
	}
	if s.Root != "/" || onlyRoot { // a snapshot of / lacks that node, so nothing above has counted its children
		return nil
	}
	same, err := c.hasNoNewChild(ctx, s, "/")
	if !same {
		s.Doubt = fmt.Errorf("%w, as at /", errKeepsChanging)
	}
	return err
}

// hasNoNewChild reports whether all children of a node are in the snapshot, or ephemeral.
func (c *Cluster) hasNoNewChild(ctx context.Context, s *Snapshot, parent string) (bool, error) {
	var names []string
	err := timeout.Step(ctx, func(ctx context.Context) (err error) {
		names, _, err = c.client.Children(ctx, parent)
		return err
	})
	if err != nil {
		return false, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return parent == "/" && watchext.IsSystem("/"+name) })
	isNew, err := Parallel(ctx, names, func(ctx context.Context, name string) (bool, error) {
		i, listed := slices.BinarySearchFunc(s.Paths, sdk.JoinPath(parent, name), ComparePaths)
		if listed && s.Nodes[i] != nil && !s.Nodes[i].IsTransient() {
			return false, nil
		}
		n, err := c.Get(ctx, sdk.JoinPath(parent, name))
		return n != nil && !n.IsTransient(), err
	})
	return !slices.Contains(isNew, true), err
}
