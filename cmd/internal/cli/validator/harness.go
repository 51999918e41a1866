package validator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/wasm"
)

// harness judges writes as a server would, with one module and a tree that each test case sets up.
type harness struct {
	engine    *wasm.Engine
	admission *admit.Door
	module    *module // nil: the rule has none
	nodes     map[string]sdk.Node
}

var _ admit.Nodes = (*harness)(nil)

// openHarness installs a validator under the rule of the cases. It fails if a server would refuse the rule.
func openHarness(ctx context.Context, from *source, c *caseFile) (*harness, error) {
	r, err := c.rule()
	if err != nil {
		return nil, err
	}
	m, err := from.addTo(&r)
	if err != nil {
		return nil, err
	}
	logger := slog.New(slog.DiscardHandler)
	engine, err := wasm.New(wasm.Config{Logger: logger})
	if err != nil {
		return nil, err
	}
	h := &harness{engine: engine, module: m}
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
	h.resetTree(nil)
	op := &sdk.Op{Kind: sdk.OpCreate, Path: sdk.JoinPath(rulesRoot, "test"), Data: rule}
	if verdict := h.admission.Judge(ctx, 0, nil, op); verdict.Refusal != nil {
		return errors.New(verdict.Refusal.Reason)
	}
	h.admission.Update(1, map[string][]byte{"test": rule})
	return nil
}

// resetTree replaces the tree with the module's nodes and the nodes in lists.
func (h *harness) resetTree(lists ...map[string]string) {
	h.nodes = map[string]sdk.Node{"/": {Present: true}}
	if m := h.module; m != nil {
		h.nodes[m.path()] = sdk.Node{Present: true, Data: fmt.Appendf(nil, `{"size":%d,"chunks":1}`, len(m.code))}
		h.nodes[sdk.JoinPath(m.path(), "0000")] = sdk.Node{Present: true, Data: m.code}
	}
	for _, list := range lists {
		for path, data := range list {
			h.nodes[path] = sdk.Node{Present: true, Data: []byte(data), Stat: sdk.Stat{DataLength: int32(len(data))}}
		}
	}
}

// judge runs the module on a write. It returns an error only if the module itself fails.
func (h *harness) judge(ctx context.Context, who []sdk.Identity, op *sdk.Op) (*sdk.Rejection, error) {
	before := h.admission.Rules()[0].Failed
	verdict := h.admission.Judge(ctx, 1, who, op)
	if status := h.admission.Rules()[0]; status.Failed > before {
		return nil, errors.New(status.LastFault)
	}
	return verdict.Refusal, nil
}

func (h *harness) close() error {
	h.admission.Close()
	return h.engine.Close()
}

// Get implements admit.Nodes.
func (h *harness) Get(path string) sdk.Node { return h.nodes[path] }

// Children implements admit.Nodes.
func (h *harness) Children(path string) ([]string, int64) {
	if !h.nodes[path].Present {
		return nil, 0
	}
	names := []string{}
	for _, node := range slices.Sorted(maps.Keys(h.nodes)) {
		if parent, name := sdk.SplitPath(node); parent == path && node != "/" {
			names = append(names, name)
		}
	}
	return names, 0
}

// Allowed implements admit.Nodes.
func (h *harness) Allowed([]sdk.Identity, *sdk.Op) sdk.Code { return sdk.OK }
