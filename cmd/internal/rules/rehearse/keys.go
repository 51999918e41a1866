package rehearse

import (
	"context"
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// maxKept limits the bytes of the keys that a keySource remembers.
const maxKept = 32 << 20

// requester is a Source that can ask for the attributes of a node.
type requester interface {
	Do(ctx context.Context, op sdk.Op) (sdk.Result, error)
}

// keySource is a Source that knows where etcd's keys are. It reads a key once, because a rule that lists keys looks at each
// of them for every write.
type keySource struct {
	Source
	ctx     context.Context // of the scan
	server  requester       // nil: it has no keys
	folders map[string]bool // whether they hold keys
	kept    map[string]sdk.Node
	bytes   int   // of kept
	err     error // of the search for a root; the next read returns it
}

// withKeys returns the source for a scan or a replay, and lets the rule ask it for etcd's keys.
func (r *Rehearsal) withKeys(ctx context.Context, source Source) *keySource {
	k := &keySource{Source: source, ctx: ctx, folders: make(map[string]bool), kept: make(map[string]sdk.Node)}
	if r.rule.Edition > 1 {
		k.server, _ = source.(requester)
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
	result, err := k.server.Do(k.ctx, sdk.Op{Kind: sdk.OpGetNode, Path: path})
	switch {
	case err == nil:
		return result.Attributes != nil && result.Attributes.Revision > 0
	case errors.Is(err, sdk.CodeNoAuth): // as for the owner of a space below the root
		return path == admit.UsualKeyRoot
	case errors.Is(err, sdk.CodeUnimplemented):
		k.server = nil
		_, _, _ = k.Source.Get(k.ctx, "/") // ZooKeeper closes the connection now, which may fail one request
	case !errors.Is(err, sdk.CodeNoNode):
		k.err = err
	}
	return false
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
