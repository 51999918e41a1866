package rules

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/access/own"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// Session makes the requests that write rules, with the errors of [client.Client], which implements it.
type Session interface {
	own.Client
	Requester
	Get(ctx context.Context, path string) ([]byte, sdk.Stat, error)
	Set(ctx context.Context, path string, data []byte, version int32) (sdk.Stat, error)
	Multi(ctx context.Context, ops ...sdk.Op) ([]sdk.OpResult, error)
}

// transaction builds and sends the request that changes some rules of a plan. No other code writes the data of a rule.
type transaction struct {
	plan          *Plan
	before        *Installed // the request fails if one of these rules has changed
	names         []string
	seesAdditions bool // it also fails if another client has added a rule

	ops []sdk.Op // that build has made
}

func newTransaction(p *Plan, before *Installed, names []string) *transaction {
	return &transaction{plan: p, before: before, names: names, seesAdditions: before.whole}
}

// run sends the request. If the server cannot look for added rules, run tries again without that guard.
func (t *transaction) run(ctx context.Context, c Session) ([]sdk.OpResult, error) {
	for {
		results, err := t.send(ctx, c)
		switch {
		case t.isLarge() && isTooLarge(err):
			return nil, t.tooLarge()
		case t.seesAdditions && errors.Is(err, sdk.CodeTooLarge):
			t.seesAdditions = false // there are very many spaces
		default:
			return results, err
		}
	}
}

// send sends the request once. A single rule needs no guards and goes without a multi, so that the audit log and the errors
// name its node.
func (t *transaction) send(ctx context.Context, c Session) (results []sdk.OpResult, err error) {
	ctx, cancel := whileCompiling(ctx)
	defer cancel()
	if err := t.build(ctx, c); err != nil {
		return nil, err
	}
	switch first := t.ops[0]; {
	case t.before.whole:
		err = own.WithACL(ctx, c, func(acl []sdk.ACL) error {
			for i := range t.ops {
				if t.ops[i].Kind == sdk.OpCreate {
					t.ops[i].ACL = acl
				}
			}
			results, err = c.Multi(ctx, t.ops...)
			return err
		})
	case first.Kind == sdk.OpCreate:
		err = own.Create(ctx, c, first.Path, first.Data)
	default:
		_, err = c.Set(ctx, first.Path, first.Data, first.Version)
	}
	return results, err
}

// build sets ops: the guards, the deletes, which make room for new rules, and the rest.
func (t *transaction) build(ctx context.Context, server Requester) (err error) {
	t.ops = nil
	if t.before.whole {
		t.ops = t.guardsAndDeletes()
	}
	for _, name := range t.names {
		change := t.plan.changes[name]
		if change == nil {
			continue
		}
		op := sdk.Op{Kind: sdk.OpCreate, Path: t.before.Path(name)}
		if node, exists := t.before.nodes[name]; exists {
			op.Kind, op.Version = sdk.OpSetData, node.stat.Version
		}
		if op.Data, err = change(t.before.Data(name)); err != nil {
			return err
		}
		if err := checkParams(ctx, server, t.before.Data(name), op.Data); err != nil {
			if t.before.whole {
				return fmt.Errorf("%s: %w", name, err)
			}
			return err
		}
		t.ops = append(t.ops, op)
	}
	return nil
}

func (t *transaction) guardsAndDeletes() (ops []sdk.Op) {
	if t.seesAdditions {
		ops = append(ops, sdk.Op{Kind: sdk.OpCheckBelow, Path: admit.RulesRoot, Zxid: t.before.zxid})
	}
	for _, name := range t.before.Names() {
		op := sdk.Op{Kind: sdk.OpCheck, Path: t.before.Path(name), Version: t.before.nodes[name].stat.Version}
		if t.plan.changes[name] == nil && slices.Contains(t.names, name) {
			op.Kind = sdk.OpDelete
		}
		ops = append(ops, op)
	}
	return ops
}

// isDone reports whether the rules are as the transaction leaves them.
func (t *transaction) isDone(now *Installed) bool {
	return !slices.ContainsFunc(t.names, func(name string) bool {
		return !slices.Equal(Meaning(now.Data(name)), Meaning(t.plan.written[name]))
	})
}

func (t *transaction) isLarge() bool { return t.plan.Size(t.names) > UsualRequest }

func (t *transaction) tooLarge() error {
	if len(t.names) == 1 {
		return fmt.Errorf("the rule %s has %d bytes, which is more than the server accepts: raise zookeeper.max_frame", t.names[0], t.plan.Size(t.names))
	}
	return fmt.Errorf("the change has %d bytes, which is more than the server accepts in one transaction: "+
		"raise zookeeper.max_frame, or add --split to use several", t.plan.Size(t.names))
}

// blame replaces the number of the failed operation in an error by the name of its rule.
func (t *transaction) blame(results []sdk.OpResult, err error) error {
	at := slices.IndexFunc(results, func(r sdk.OpResult) bool { return r.Code != sdk.OK && r.Code != sdk.CodeRuntimeInconsistency })
	if at < 0 || at >= len(t.ops) || t.ops[at].Path == admit.RulesRoot {
		return err
	}
	var cause error = results[at].Code
	if refusal, explained := errors.AsType[*sdk.Refusal](err); explained {
		cause = refusal
	}
	_, name := sdk.SplitPath(t.ops[at].Path)
	return fmt.Errorf("%s: %w", name, cause)
}

// isTooLarge reports whether the client or the server may have refused a request for its length.
func isTooLarge(err error) bool {
	refusal, explained := errors.AsType[*sdk.Refusal](err)
	return errors.Is(err, sdk.CodeBadArguments) && (!explained || strings.HasPrefix(refusal.Reason, "the request is too large"))
}
