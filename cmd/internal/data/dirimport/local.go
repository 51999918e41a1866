package dirimport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/batching"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/cmd/internal/rules/rehearse"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/wasm"
)

// localRule is an installed rule that runs in this process.
type localRule struct {
	*rehearse.Rehearsal
	name   string
	config rehearse.Config
}

// judgeLocally validates a dry run whose login may not write, with the rules that the login can read. If it can read no
// rule, judgeLocally returns the server's denial, because there may be hidden rules.
func (im *Import) judgeLocally(ctx context.Context, session *client.Client, plan *Plan, denial error) error {
	var list []localRule
	err := timeout.Step(ctx, func(ctx context.Context) (err error) {
		list, err = readRules(ctx, session)
		return err
	})
	if err != nil || len(list) == 0 {
		return cmp.Or(err, denial)
	}
	engine, err := wasm.New(wasm.Config{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	defer engine.Close()
	for i := range list {
		if list[i].Rehearsal, err = rehearse.Open(ctx, engine, list[i].config); err != nil {
			return fmt.Errorf("rule %s: %w", list[i].name, err)
		}
		defer list[i].Close()
		plan.LocalRules = append(plan.LocalRules, list[i].name)
	}
	try := func(t transaction) (c *Change, err error) {
		err = timeout.Step(ctx, func(ctx context.Context) error {
			c, err = im.tryRules(ctx, plan, list, t)
			return err
		})
		return c, err
	}
	if err = im.findRefusals(transaction{changes: plan.Changes}, try); errors.Is(err, batching.ErrTooLarge) {
		err = im.judgeParts(plan, try)
	}
	slices.Sort(plan.Warnings)
	plan.Warnings = slices.Compact(plan.Warnings) // a change can be part of several trials
	return err
}

// readRules returns the readable rules that refuse or warn. Those with defaults come first, as in a server.
func readRules(ctx context.Context, c *client.Client) ([]localRule, error) {
	isHidden := func(err error) bool { return errors.Is(err, sdk.CodeNoAuth) || errors.Is(err, sdk.CodeNoNode) }
	me, err := c.Do(ctx, sdk.Op{Kind: sdk.OpWhoAmI})
	if err != nil {
		return nil, err
	}
	names, _, err := c.Children(ctx, admit.RulesRoot)
	if err != nil && !isHidden(err) {
		return nil, err
	}
	slices.Sort(names)
	var filling, others []localRule
	for _, name := range names {
		r, err := rules.Read(ctx, c, name)
		if isHidden(err) || err == nil && (r.Mode == admit.Off || r.Mode == admit.Audit) {
			continue
		}
		var code []byte
		if err == nil && r.Module != "" {
			code, err = rules.Download(ctx, c, rules.SpacePrefix(name), r.Module)
		}
		if err != nil {
			return nil, fmt.Errorf("rule %s: %w", name, err)
		}
		rule := localRule{name: name, config: rehearse.Config{Rule: r.Rule, Code: code, KeepWarn: true, Writer: me.Who}}
		if r.Defaults {
			filling = append(filling, rule)
		} else {
			others = append(others, rule)
		}
	}
	slices.SortStableFunc(filling, func(a, b localRule) int { return cmp.Compare(a.config.Rule.Order, b.config.Rule.Order) })
	return append(filling, others...), nil
}

// tryRules returns the first refusal of a transaction with its change, and adds the warnings to the plan.
func (im *Import) tryRules(ctx context.Context, plan *Plan, list []localRule, t transaction) (*Change, error) {
	ops, owners := t.ops()
	for i := range ops {
		if ops[i].Kind == sdk.OpPut { // rules see the create that results from it
			ops[i].Kind, ops[i].ACL = sdk.OpCreate, sdk.OpenACL()
		}
	}
	write := &sdk.Op{Kind: sdk.OpMulti, Ops: ops}
	for _, rule := range list {
		verdict, err := rule.Try(ctx, im.Client, write)
		if err != nil {
			return nil, fmt.Errorf("rule %s: %w", rule.name, err)
		}
		if r := verdict.Refusal; r != nil {
			return owners[max(r.Op, 0)], &sdk.Refusal{Validator: rule.name, Reason: r.Reason, Code: r.Code}
		}
		for _, w := range verdict.Warnings {
			c := owners[w.Op]
			plan.Warnings = append(plan.Warnings, fmt.Sprintf("%s: warning of %s: %s", c.Name(), rule.name, im.Reason(c.Path, w.Reason)))
		}
		write = cmp.Or(verdict.Filled, write)
	}
	return nil, nil
}
