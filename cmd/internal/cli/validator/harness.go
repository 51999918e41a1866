package validator

import (
	"cmp"
	"context"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/rules/rehearse"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// harness judges writes as a server would, with one rule and a tree that each test case sets up.
type harness struct {
	rule        *localRule
	shared, own layer  // the nodes of all cases, and those that the current one adds or replaces
	keyRoot     string // of etcd's keys; "": the usual one

	warnings []string // about fuel in the cases so far; they change no result
}

// layer holds nodes by their paths, and the names of the children of each path.
type layer struct {
	nodes    map[string]sdk.Node
	children map[string][]string // also for the ancestors of the nodes
}

func newLayer(tree map[string]caseData) layer {
	l := layer{make(map[string]sdk.Node, len(tree)), make(map[string][]string)}
	for path, data := range tree {
		l.add(path, sdk.Node{Present: true, Data: []byte(data), Stat: sdk.Stat{DataLength: int32(len(data))}})
	}
	return l
}

// add adds a node, unless the layer has one at its path.
func (l layer) add(path string, node sdk.Node) {
	if l.nodes[path].Present {
		return
	}
	for l.nodes[path] = node; len(path) > 1 && path[0] == '/'; {
		parent, name := sdk.SplitPath(path)
		l.children[parent], path = append(l.children[parent], name), parent
	}
}

var _ admit.Nodes = (*harness)(nil)

// openHarness installs a validator under the rule of the cases. It fails if install would.
func openHarness(ctx context.Context, from *source, c *caseFile, v *vetting) (*harness, error) {
	r, err := c.rule()
	if err != nil {
		return nil, err
	}
	tried, err := from.candidate(ctx, r, v)
	if err != nil {
		return nil, err
	}
	var cfg rehearse.Config
	if c.Rule != nil && c.Rule.Space != "" {
		cfg.Space = access.Space{Name: "test", Path: c.Rule.Space}
	}
	cfg, err = rehearse.Prepare(ctx, withRule(cfg, r, tried.module), tried.build)
	if err != nil {
		return nil, err
	}
	return newHarness(ctx, cfg, c)
}

// newHarness installs a rule beside a tree. The rule judges even if its mode is audit or off.
func newHarness(ctx context.Context, cfg rehearse.Config, c *caseFile) (*harness, error) {
	cfg.KeepWarn = true
	rule, err := openLocal(ctx, cfg)
	if err != nil {
		return nil, err
	}
	h := &harness{rule: rule, shared: newLayer(c.Tree), keyRoot: c.EtcdRoot}
	h.shared.add("/", sdk.Node{Present: true})
	return h, nil
}

// judge returns the verdict on a write, and the fault if the module itself fails.
func (h *harness) judge(ctx context.Context, who []sdk.Identity, op *sdk.Op) (admit.Verdict, *rehearse.Fault) {
	verdict, fault := h.rule.Judge(ctx, h, 1, who, op)
	if err := checkPaths(op); err != nil && verdict.Refusal == nil {
		verdict.Refusal = &sdk.Rejection{Code: sdk.CodeBadArguments, Reason: err.Error()}
	}
	return verdict, fault
}

// checkPaths returns an error if a write has a path that a server refuses, whatever its rules say.
func checkPaths(op *sdk.Op) (err error) {
	switch {
	case op.Kind == sdk.OpMulti:
		for i := range op.Ops {
			err = cmp.Or(err, checkPaths(&op.Ops[i]))
		}
		return err
	case op.Mode.Sequential():
		return sdk.ValidatePath(op.Path + "0")
	}
	return sdk.ValidatePath(op.Path)
}

func (h *harness) close() error { return h.rule.close() }

// Get implements admit.Nodes. As on a server, the ancestors of a node exist; they are empty unless a tree names them.
func (h *harness) Get(path string) sdk.Node {
	if node, ok := h.own.nodes[path]; ok {
		return node
	}
	if node, ok := h.shared.nodes[path]; ok {
		return node
	}
	return sdk.Node{Present: len(h.shared.children[path])+len(h.own.children[path]) > 0}
}

// Children implements admit.Nodes.
func (h *harness) Children(path string) ([]string, int64) {
	if !h.Get(path).Present {
		return nil, 0
	}
	names := append(append([]string{}, h.shared.children[path]...), h.own.children[path]...)
	slices.Sort(names)
	return slices.Compact(names), 0
}

// HoldsKeys implements admit.KeyNodes.
func (h *harness) HoldsKeys(path string) bool {
	return sdk.Below(path, cmp.Or(h.keyRoot, admit.UsualKeyRoot))
}

// Allowed implements admit.Nodes.
func (h *harness) Allowed([]sdk.Identity, *sdk.Op) sdk.Code { return sdk.OK }
