package validator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/wasm"
)

// harness judges writes as a server would, with one module and a tree that each test case sets up.
type harness struct {
	engine      *wasm.Engine
	admission   *admit.Door
	module      *rules.Module // nil: the rule has none
	shared, own layer         // the nodes of all cases, and those that the current one adds or replaces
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

// openHarness installs a validator under the rule of the cases. It fails if a server would refuse the rule.
func openHarness(ctx context.Context, from *source, c *caseFile) (*harness, error) {
	r, err := c.rule()
	if err != nil {
		return nil, err
	}
	m, err := from.addTo(ctx, &r)
	if err != nil {
		return nil, err
	}
	return newHarness(ctx, r, m, c.Tree)
}

// newHarness installs a rule beside a tree. The rule judges even if its mode is audit or off.
func newHarness(ctx context.Context, r admit.Rule, m *rules.Module, tree map[string]caseData) (*harness, error) {
	if r.OnError = "deny"; r.Mode == admit.Audit || r.Mode == admit.Off {
		r.Mode = admit.Enforce
	}
	logger := slog.New(slog.DiscardHandler)
	engine, err := wasm.New(wasm.Config{Logger: logger})
	if err != nil {
		return nil, err
	}
	h := &harness{engine: engine, module: m, shared: newLayer(tree)}
	h.shared.add("/", sdk.Node{Present: true})
	if m != nil {
		path := sdk.JoinPath(admit.ModuleRoot, m.Digest)
		h.shared.nodes[path] = sdk.Node{Present: true, Data: fmt.Appendf(nil, `{"size":%d,"chunks":1}`, len(m.Code))}
		h.shared.nodes[sdk.JoinPath(path, "0000")] = sdk.Node{Present: true, Data: m.Code}
		h.shared.children[path] = []string{"0000"}
	}
	h.admission = admit.New(admit.Config{Engine: engine, Nodes: h, Logger: logger})
	if err := h.install(ctx, &r); err != nil {
		return nil, errors.Join(err, h.close())
	}
	return h, nil
}

func (h *harness) install(ctx context.Context, r *admit.Rule) error {
	rule, err := json.Marshal(r)
	if err != nil {
		return err
	}
	op := &sdk.Op{Kind: sdk.OpCreate, Path: sdk.JoinPath(admit.RulesRoot, "test"), Data: rule}
	if verdict := h.admission.Judge(ctx, 0, nil, op); verdict.Refusal != nil {
		return errors.New(strings.TrimPrefix(verdict.Refusal.Reason, "rule test: "))
	}
	h.admission.Update(1, map[string][]byte{"test": rule})
	return nil
}

// judge runs the module on a write. It returns an error only if the module itself fails.
func (h *harness) judge(ctx context.Context, who []sdk.Identity, op *sdk.Op) (admit.Verdict, error) {
	before := h.admission.Rules()[0].Failed
	verdict := h.admission.Judge(ctx, 1, who, op)
	if status := h.admission.Rules()[0]; status.Failed > before {
		return admit.Verdict{}, errors.New(status.LastFault)
	}
	return verdict, nil
}

func (h *harness) close() error {
	h.admission.Close()
	return h.engine.Close()
}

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

// Allowed implements admit.Nodes.
func (h *harness) Allowed([]sdk.Identity, *sdk.Op) sdk.Code { return sdk.OK }
