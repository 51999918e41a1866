package admit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// JudgeLater reports whether a session judges a write on another goroutine than that of its connection, when the writes
// before it have been applied. That is so in these cases:
//
//   - the write makes or changes a rule, so the validator has to be compiled;
//   - a rule for the write has a validator that reads other data than the write;
//   - a rule for the write has a validator that this node is still compiling;
//   - a rule judges the write, and the write is large.
func (d *Door) JudgeLater(op *sdk.Op) bool {
	return d.Slow(op) || slices.ContainsFunc(d.rules.Load().concerning(op), func(r *active) bool {
		return (r.reads() != ReadsNone || r.Params != "") && r.touches(op)
	})
}

// largeWrite is the size of data from which a verdict may take so long that the connection's pings must not wait for it.
const largeWrite = 64 << 10

// opSize is what an operation of a multi adds to that size, because it may be judged alone.
const opSize = 1 << 10

// Slow is JudgeLater for a caller of JudgeEagerly, which needs not wait just because a validator reads.
func (d *Door) Slow(op *sdk.Op) bool {
	size := len(op.Data)
	for i := range op.Ops {
		size += opSize + len(op.Ops[i].Data)
	}
	return makesRule(op) || anyMakesRule(op.Ops) ||
		slices.ContainsFunc(d.rules.Load().concerning(op), func(r *active) bool { return (size > largeWrite || !r.done()) && r.touches(op) })
}

func anyMakesRule(ops []sdk.Op) bool {
	for i := range ops {
		if makesRule(&ops[i]) {
			return true
		}
	}
	return false
}

// makesRule reports whether op may make or change a node below RulesRoot, whatever its name will be.
func makesRule(op *sdk.Op) bool { return storesData(op) && strings.HasPrefix(op.Path, RulesRoot+"/") }

// storesData reports whether op is a create or a setData.
func storesData(op *sdk.Op) bool {
	change := op.Kind.Info().Change
	return change == sdk.Created || change == sdk.Changed
}

// dropsModule reports whether op may take away a part of a module.
func dropsModule(op *sdk.Op) bool {
	change := op.Kind.Info().Change
	return (change == sdk.Deleted || change == sdk.Changed) && strings.HasPrefix(op.Path, ModuleRoot+"/")
}

// maxRules is how many rules there may be besides those of spaces: each takes memory, and has a say in every write.
const maxRules = 64

// checkRules refuses a write that would put a rule into force whose module is not whole, does not compile or does
// not take its settings, and one that takes away a module in use. The validators it makes are kept for when the write
// has been applied; the guards say that their modules must then still be there.
func (d *Door) checkRules(ctx context.Context, set *ruleset, session int64, who []sdk.Identity, op *sdk.Op) ([]txn.Guard, *sdk.Rejection) {
	if op.Kind != sdk.OpMulti {
		if makesRule(op) && op.Kind != sdk.OpSetData {
			if err := checkCount(set, set.owner(op.Path), 1); err != nil {
				return nil, d.refuse(session, who, op, 0, err)
			}
		}
		if makesRule(op) {
			if _, err := d.checkSchemas(set, who, []sdk.Op{*op}); err != nil {
				return nil, d.refuse(session, who, op, 0, err)
			}
		}
		return d.checkOp(ctx, set, session, who, op, 0)
	}
	var all []txn.Guard
	rules := anyMakesRule(op.Ops)
	for i, added := 0, map[string]int{}; rules && i < len(op.Ops); i++ { // before any module is compiled
		sub := &op.Ops[i]
		switch space := set.owner(sub.Path); {
		case sub.Kind == sdk.OpDelete && parent(sub.Path) == RulesRoot:
			added[space]--
		case makesRule(sub) && sub.Kind != sdk.OpSetData:
			added[space]++
			if err := checkCount(set, space, added[space]); err != nil {
				return nil, d.refuse(session, who, sub, i, err)
			}
		}
	}
	if rules {
		if at, err := d.checkSchemas(set, who, op.Ops); err != nil {
			return nil, d.refuse(session, who, &op.Ops[at], at, err)
		}
	}
	for i := range op.Ops {
		if rules && strings.HasPrefix(op.Ops[i].Path, ModuleRoot+"/") {
			return nil, d.refuse(session, who, &op.Ops[i], i, errors.New("a transaction cannot change both a module and a rule: use two transactions"))
		}
		guards, refusal := d.checkOp(ctx, set, session, who, &op.Ops[i], i)
		if refusal != nil {
			return nil, refusal
		}
		all = append(all, guards...)
	}
	return all, nil
}

func (d *Door) checkOp(ctx context.Context, set *ruleset, session int64, who []sdk.Identity, op *sdk.Op, at int) ([]txn.Guard, *sdk.Rejection) {
	if err := checkText(op); err != nil && (op.Kind != sdk.OpSetData || d.cfg.Nodes.Allowed(who, op) != sdk.CodeNoAuth) {
		return nil, d.refuse(session, who, op, at, err)
	}
	switch {
	case dropsModule(op):
		if rule := set.user(op.Path); rule != nil {
			return nil, d.refuse(session, who, op, at, fmt.Errorf("the rule %s uses this module: remove the rule first", rule.Name))
		}
	case makesRule(op):
		if code := d.cfg.Nodes.Allowed(who, op); code != sdk.OK {
			return nil, &sdk.Rejection{Op: at, Code: code}
		}
		guards, err := d.tryRule(ctx, set, who, op)
		if err != nil {
			return nil, d.refuse(session, who, op, at, err)
		}
		return guards, nil
	}
	return nil, nil
}

// checkText refuses settings that a person wrote into a node and that would have no effect: policies of the history, and
// quotas.
func checkText(op *sdk.Op) error {
	if storesData(op) {
		return cmp.Or(history.CheckPolicyNode(op.Path, op.Data), tree.CheckSetting(op.Path, op.Data))
	}
	return nil
}

// user is a rule whose module path is a part of.
func (set *ruleset) user(path string) *active {
	for _, rule := range set.rules {
		if rule.Module != "" && sdk.Below(path, rule.modulePath()) {
			return rule
		}
	}
	return nil
}

// refuse remembers and makes the refusal of a write about rules or modules; it stands under the node's name.
func (d *Door) refuse(session int64, who []sdk.Identity, op *sdk.Op, at int, why error) *sdk.Rejection {
	_, name := sdk.SplitPath(op.Path)
	record := newRecord(name, session, who, op, "", why.Error())
	set := d.rules.Load()
	record.Version, record.Subject = set.version, set.scopes[set.owner(op.Path)].path
	if parent(op.Path) == history.PoliciesRoot {
		subject, _ := history.Path(name) // "" if the name is no path
		record.Subject = excerpt(subject)
	}
	record.PathACL = d.aclOfPath(&record)
	d.deny(record, d.ownerOfDenial(who, record.Denial.Path))
	return &sdk.Rejection{Op: at, Code: sdk.CodeBadArguments, Reason: excerpt(why.Error()), Private: true}
}

// tryRule parses a rule and loads its validator, as a candidate for being in force. A validator may be here from an
// earlier try; its module must be in the tree all the same, and stay there.
func (d *Door) tryRule(ctx context.Context, set *ruleset, who []sdk.Identity, op *sdk.Op) ([]txn.Guard, error) {
	name := strings.Clone(strings.TrimPrefix(op.Path, RulesRoot+"/"))
	lasting := op.Mode == sdk.ModePersistent && op.Kind != sdk.OpCreateContainer && op.Kind != sdk.OpCreateTTL
	if name == "" || strings.Contains(name, "/") || !lasting {
		return nil, errors.New("a rule must be a persistent node without sequence number or TTL, directly below " + RulesRoot)
	}
	rule, err := ParseRule(name, op.Data)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(checkRuleText(op.Data), d.checkReach(set, who, rule, op.Kind != sdk.OpSetData)); err != nil {
		return nil, fmt.Errorf("rule %s: %w", name, err)
	}
	if err := d.checkSight(set, who, rule); err != nil {
		return nil, fmt.Errorf("rule %s: %w", name, err)
	}
	if rule.Module == "" {
		return nil, d.tryNative(ctx, rule)
	}
	guards := moduleGuards(d.cfg.Nodes, rule.modulePath())
	if _, err := readModule(d.cfg.Nodes, rule.modulePath(), rule.Module); err != nil {
		return nil, err
	}
	loaded := d.candidate(rule)
	if err = loaded.await(ctx, checkWait); errors.Is(err, errNotYet) {
		err = fmt.Errorf("module %.12s: compiling it takes longer than %v", rule.Module, checkWait)
	} else if err == nil {
		err = cmp.Or(checkImports(rule, loaded.validator), checkSettings(rule, loaded.validator), d.checkDeclared(ctx, rule, loaded))
	} else if loaded.done() {
		err = cmp.Or(d.checkDeclared(ctx, rule, loaded), err)
	}
	return guards, err
}
