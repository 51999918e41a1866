package rehearse

import (
	"context"
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// maxKept limits the bytes of the keys that a keySource remembers.
const maxKept = 32 << 20

// keySource is a Source that knows where etcd's keys are. It reads a key once, because a rule that lists keys looks at each
// of them for every write.
type keySource struct {
	Source
	ctx     context.Context // of the scan
	server  rules.Requester // nil: it has no keys
	folders map[string]bool // whether they hold keys
	kept    map[string]sdk.Node
	bytes   int    // of kept
	deleted string // the last key that was deleted before its lease could be read
	err     error  // of the search for a root or a lease; the next read returns it
}

// withKeys returns the source for a scan or a replay, and lets the rule ask it for etcd's keys.
func (r *Rehearsal) withKeys(ctx context.Context, source Source) *keySource {
	k := &keySource{Source: source, ctx: ctx, folders: make(map[string]bool), kept: make(map[string]sdk.Node)}
	if r.rule.Edition > 1 {
		k.server, _ = source.(rules.Requester)
	}
	r.stage.keys = k
	return k
}

// HoldsKeys implements admit.KeyNodes.
func (s *stage) HoldsKeys(path string) bool {
	if tree, ok := s.tree.(admit.KeyNodes); ok {
		return tree.HoldsKeys(path)
	}
	return s.keys != nil && s.keys.holdsKeys(path)
}

// Peek returns a node to package admit, which only asks whether it is a key. A replay takes an unknown node for one.
func (s *stage) Peek(path string) sdk.Node {
	if p, ok := s.tree.(*past); ok && p.first[path] != "" && !p.nodes[path].Present && p.was(path) {
		return sdk.Node{Present: true, Data: []byte{}}
	}
	return s.Get(path)
}

// LeaseOf returns the lease of a key to package admit, which asks only if the key may belong to a lock.
func (s *stage) LeaseOf(path string) int64 {
	if p, ok := s.tree.(*past); ok {
		p.mayBeLock = true
		return 0
	}
	if s.keys == nil || s.keys.server == nil {
		return 0
	}
	result, err := s.keys.server.Do(s.keys.ctx, sdk.Op{Kind: sdk.OpGetNode, Path: path})
	switch {
	case errors.Is(err, sdk.CodeNoNode):
		s.keys.deleted = path
	case err != nil && !errors.Is(err, sdk.CodeNoAuth):
		s.keys.err = fmt.Errorf("%s: %w", path, err)
	case result.Attributes != nil:
		return result.Attributes.Lease
	}
	return 0
}

func (k *keySource) holdsKeys(path string) bool {
	if k.server == nil || path == "/" || sdk.ValidatePath(path) != nil {
		return false
	}
	holds, known := k.folders[path]
	if !known {
		parent, _ := sdk.SplitPath(path)
		holds = k.holdsKeys(parent) || k.server != nil && k.isRoot(path)
		k.folders[path] = holds
	}
	return holds
}

// isRoot asks the server whether a node is the root of a counted subtree.
func (k *keySource) isRoot(path string) bool {
	isRoot, err := rules.IsKeyRoot(k.ctx, k.server, path)
	switch {
	case errors.Is(err, sdk.CodeUnimplemented):
		k.server = nil
		_, _, _ = k.Source.Get(k.ctx, "/") // ZooKeeper closes the connection now, which may fail one request
	case err != nil:
		k.err = err
	}
	return isRoot
}

// Get implements Source.
func (k *keySource) Get(ctx context.Context, path string) ([]byte, sdk.Stat, error) {
	parent, _ := sdk.SplitPath(path)
	isKey := k.holdsKeys(parent)
	if node := k.kept[path]; node.Present || k.err != nil {
		return node.Data, node.Stat, k.err
	}
	data, stat, err := k.Source.Get(ctx, path)
	if err == nil && isKey && k.bytes < maxKept {
		k.kept[path] = sdk.Node{Present: true, Data: data, Stat: stat}
		k.bytes += 128 + len(path) + len(data)
	}
	return data, stat, err
}

// leadsToKey reports whether there is a key at or below a path. A node that the user may not read counts as one.
func (k *keySource) leadsToKey(ctx context.Context, path string) (bool, error) {
	var names []string
	data, _, err := k.Get(ctx, path)
	if err == nil && data == nil {
		names, _, err = k.Children(ctx, path)
	}
	switch {
	case data != nil || errors.Is(err, sdk.CodeNoAuth):
		return true, nil
	case err != nil && !errors.Is(err, sdk.CodeNoNode):
		return false, fmt.Errorf("%s: %w", path, err)
	}
	for _, name := range names {
		found, err := k.leadsToKey(ctx, sdk.JoinPath(path, name))
		if found || err != nil {
			return found, err
		}
	}
	return false, nil
}
