package rules

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// Install uploads the module of a rule, unless it is nil, and creates the rule or replaces the one with the same name. A new
// rule belongs to the user who creates it. Install also writes a rule that stays the same, which repairs its module.
func Install(ctx context.Context, c *client.Client, r Named, m *Module) error {
	data, err := json.Marshal(r.Rule)
	if err != nil {
		return err
	}
	p, err := planChange(ctx, c, r.Name, func(current []byte) ([]byte, error) {
		if !isRule(current) {
			return data, nil
		}
		return replace(current, data)
	})
	if errors.Is(err, sdk.CodeNoNode) {
		p, err = planAddition(r.Name, data), nil
	}
	if err != nil {
		return err
	}
	return p.commitOne(ctx, c, m)
}

// Upgrade uploads a module, unless it is nil, and changes an installed rule.
func Upgrade(ctx context.Context, c *client.Client, name string, m *Module, change Change) error {
	p, err := planChange(ctx, c, name, change)
	if err != nil {
		return err
	}
	return p.commitOne(ctx, c, m)
}

// Add creates a rule that has no module. It returns [sdk.CodeNodeExists] if the name is in use.
func Add(ctx context.Context, c Session, r Named) error {
	data, err := json.Marshal(r.Rule)
	if err != nil {
		return err
	}
	return planAddition(r.Name, data).writeOne(ctx, c)
}

// Edit changes an installed rule, and neither uploads nor deletes a module.
func Edit(ctx context.Context, c Session, name string, change Change) error {
	p, err := planChange(ctx, c, name, change)
	if err != nil {
		return err
	}
	return p.writeOne(ctx, c)
}

// SetMode switches a rule to enforce, warn, audit or off.
func SetMode(ctx context.Context, c Session, name, mode string) error {
	return Edit(ctx, c, name, ToMode(mode))
}

// Rewrite returns the change that gives a rule the paths, the schema, the expressions and the parameters of next. The rule
// keeps its other settings, and a record of itself for a rollback. Without a list of checks, even an empty list, it also
// keeps its checks, and its parameters unless it gets others. It keeps its format,
// unless withFormat is true, and its exclusions, unless it gets a list of them.
func Rewrite(next *admit.Rule, withFormat bool, v *Vetting) Change {
	paths, _ := json.Marshal(next.Paths) // texts cannot fail
	wanted := Edits{"paths": paths, "schema": next.Schema, "cel": Quote(next.CEL), "message": Quote(next.Message)}
	for _, key := range ForeignKeys[next.Kind()] {
		wanted[key] = nil
	}
	delete(wanted, "checks")
	delete(wanted, "params")
	if next.Checks != nil || next.Params != "" {
		wanted["params"] = Quote(next.Params)
	}
	if next.Checks != nil {
		wanted["checks"] = nil
	}
	if len(next.Checks) > 0 {
		wanted["checks"], _ = json.Marshal(next.Checks) // texts cannot fail
	}
	if next.Exclude != nil {
		wanted["exclude"] = nil
	}
	if len(next.Exclude) > 0 {
		wanted["exclude"], _ = json.Marshal(next.Exclude) // texts cannot fail
	}
	if withFormat {
		wanted["format"], wanted["message_type"] = Quote(next.Format), Quote(next.MessageType)
		wanted["descriptors"] = Quote(base64.StdEncoding.EncodeToString(next.Descriptors))
	}
	return v.Edit(wanted)
}

// Remove deletes a rule, and its modules unless another rule uses them.
func Remove(ctx context.Context, c *client.Client, name string) error {
	r, err := Read(ctx, c, name)
	if err != nil {
		return err
	}
	if err := c.Delete(ctx, r.Path(), sdk.AnyVersion); err != nil {
		return err
	}
	return deleteUnused(ctx, c, SpacePrefix(name), []string{r.Module, r.Previous})
}

// planAddition returns the plan that creates one rule.
func planAddition(name string, data []byte) *Plan {
	space := SpacePrefix(name)
	name = name[len(space):]
	return &Plan{Added: []string{name}, From: &Installed{Space: space}, changes: map[string]Change{name: overwrite(data)}}
}

// planChange reads one rule, and returns the plan that changes it.
func planChange(ctx context.Context, c Session, name string, change Change) (*Plan, error) {
	from := &Installed{Space: SpacePrefix(name)}
	name = name[len(from.Space):]
	data, stat, err := c.Get(ctx, from.Path(name))
	if err != nil {
		return nil, err
	}
	from.nodes = map[string]ruleNode{name: {data, stat}}
	return &Plan{Changed: []string{name}, From: from, changes: map[string]Change{name: change}}, nil
}

// writeOne writes the only rule of a plan. It fails if another client has changed that rule since it was read.
func (p *Plan) writeOne(ctx context.Context, c Session) error {
	_, err := newTransaction(p, p.From, p.names()).run(ctx, c)
	return err
}

// commitOne works like writeOne, and also uploads a module, unless it is nil, and deletes those that are left unused.
func (p *Plan) commitOne(ctx context.Context, c *client.Client, m *Module) error {
	if m != nil {
		p.modules = []*Module{m}
	}
	return p.withModules(ctx, c, func() error { return p.writeOne(ctx, c) })
}
