package dirimport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/batching"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/retry"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// The stages of a restore. A server refuses a rule in one transaction with a module, or with the create of the
// rule's parent.
const (
	nodeStage   = iota
	ruleStage   // comes late, because the restored nodes may be older than the restored rules
	moduleStage // deletes the modules and the parent of the rules, which the rules have needed until then
	stages
)

func (c *Change) stage() int {
	switch {
	case subtree.ParentOf(c.Path) == admit.RulesRoot:
		return ruleStage
	case c.Do == remove && (sdk.Below(c.Path, admit.ModuleRoot) || c.Path == admit.RulesRoot):
		return moduleStage
	}
	return nodeStage
}

// byStage returns the changes of a restore that transactions can hold.
func (p *Plan) byStage() (lists [stages][]*Change) {
	for _, c := range p.Changes[len(p.opening) : len(p.Changes)-len(p.cycles)-len(p.closing)] {
		lists[c.stage()] = append(lists[c.stage()], c)
	}
	return lists
}

// applyRestore writes the plan of a restore, or only validates it in a dry run. A transaction cannot change an ACL, so the
// ACLs are written before and after the nodes.
func (im *Import) applyRestore(ctx context.Context, plan *Plan) error {
	im.refused, im.more = nil, false
	lists := plan.byStage()
	err := im.checkOneTransaction(ctx, plan, lists)
	if err == nil {
		err = im.openACLs(ctx, plan)
	}
	if err == nil {
		err = im.applyStages(ctx, plan, lists)
	}
	plan.MoreRefusals = im.more
	if !im.DryRun {
		return im.finishRestore(ctx, plan, err)
	}
	if err != nil {
		return fmt.Errorf("the real run would fail: %w", err)
	}
	if plan.Transactions > 1 {
		plan.warn("the server has validated several transactions, each without those before it; together they may exceed a quota")
	}
	return nil
}

// checkOneTransaction refuses, before the first ACL changes, a restore that would have to stop or to split afterwards.
func (im *Import) checkOneTransaction(ctx context.Context, plan *Plan, lists [stages][]*Change) error {
	nodes := lists[nodeStage]
	switch isData := func(c *Change) bool { return !sdk.Below(c.Path, sdk.GroveRoot) }; {
	case im.Split, im.SkipRefused:
		return nil
	case len(lists[ruleStage]) > 0 && slices.ContainsFunc(nodes, isData):
		return fmt.Errorf("the change is %w, because rules and other nodes cannot share one; --split allows several transactions", batching.ErrTooLarge)
	case len(plan.opening) == 0, len(nodes) == 0:
		return nil
	}
	_, err := im.judge(ctx, new(Plan), transaction{changes: nodes})
	if errors.Is(err, batching.ErrTooLarge) {
		return err
	}
	return im.refusal() // another error may disappear with the new ACLs
}

// applyStages applies the stages in their order. A dry run can try only the first.
func (im *Import) applyStages(ctx context.Context, plan *Plan, lists [stages][]*Change) (refusal error) {
	guards, isFirst := plan.aclChecks, true
	for _, changes := range lists {
		part := &Plan{Changes: changes}
		if im.DryRun && !isFirst {
			part.Changes = nil
		} else if im.DryRun {
			part.Changes = plan.withoutACLChanges(changes)
		}
		plan.Untried += len(changes) - len(part.Changes)
		isFirst = isFirst && len(changes) == 0
		if len(part.Changes) == 0 {
			continue
		}
		im.refused = nil
		err := im.apply(ctx, part, transaction{guards: guards, changes: part.Changes})
		guards = nil
		plan.Untried += part.Untried
		plan.Transactions += part.Transactions
		_, refused := errors.AsType[refusedError](err)
		if refused && !im.DryRun && (part.Applied > 0 || im.SkipRefused) {
			im.skipRefusedNumbers(ctx, plan)
		}
		if err != nil && (!refused || !im.SkipRefused) {
			return err
		}
		refusal = cmp.Or(refusal, err)
	}
	return cmp.Or(im.cycleCounters(ctx, plan), refusal)
}

// needsACLChange reports whether the server permits a change, or the create of a parent, only after an ACL has changed.
func (c *Change) needsACLChange(plan *Plan) bool {
	for ; c != nil && len(plan.opening) > 0; c = c.parent {
		decides := c.node.parent
		if c.Do == set || c.Do == counter {
			decides = c.node
		}
		if decides != nil && decides.reopened {
			return true
		}
	}
	return false
}

// withoutACLChanges returns the changes that a server can validate with the present ACLs.
func (p *Plan) withoutACLChanges(changes []*Change) (triable []*Change) {
	keepsChild := make(map[*pair]bool)
	for _, c := range changes {
		deletes := c.Do == remove || c.Do == replace
		if !c.needsACLChange(p) && (!deletes || !keepsChild[c.node]) && (c.parent == nil || !keepsChild[c.parent.node]) {
			triable = append(triable, c)
		} else if c.Do == remove {
			keepsChild[c.node.parent] = true
		} else if c.Do != set && c.Do != counter {
			keepsChild[c.node] = true // so that its new children are left out too
		}
	}
	return triable
}

// wrongVersion turns the version of an ACL into a version that the node does not have. A server checks the version last.
const wrongVersion = 1 << 30

// openACLs writes the ACLs that precede the data, so that restored data is never more public than its original. A dry run
// tries all changes of the ACLs of existing nodes.
func (im *Import) openACLs(ctx context.Context, plan *Plan) error {
	changes := plan.opening
	if im.DryRun {
		for _, c := range plan.opening {
			c.node.reopened = !plan.access.Permits(c.node.live.ACL, c.node.needs)
		}
		existing := slices.DeleteFunc(slices.Clone(plan.closing), func(c *Change) bool { return c.node.isNew() || c.node.do == remove })
		plan.Untried += len(plan.closing) - len(existing)
		changes = slices.Concat(changes, existing)
	}
	_, err := subtree.Parallel(ctx, changes, func(ctx context.Context, c *Change) (none struct{}, err error) {
		op := c.fixed[0]
		if im.DryRun {
			op.Version = (c.node.live.Stat.Aversion ^ wrongVersion) & (1<<31 - 1)
		}
		_, err = im.Client.Do(ctx, op)
		c.applied = err == nil
		switch {
		case !errors.Is(err, sdk.CodeBadVersion):
			return none, err
		case im.DryRun:
			return none, nil
		}
		return none, fmt.Errorf("%w, at %s", ErrChangedMeanwhile, c.Path)
	})
	return err
}

// finishRestore takes back the permissions that the client has given itself, also after the error err. It moves the applied
// changes to the front of the plan.
func (im *Import) finishRestore(ctx context.Context, plan *Plan, err error) error {
	unknown := errors.Is(err, client.ErrUnknownOutcome)
	plan.Applied = len(plan.Changes)
	if err != nil {
		plan.sortApplied()
		count := fmt.Sprintf("%d of %d changes are made", plan.Applied, len(plan.Changes))
		if unknown {
			count = "at least " + count
		}
		err = fmt.Errorf("%s: %w", count, err)
	}
	if err != nil && plan.Applied == 0 && !unknown {
		return err
	}
	switch closeErr := im.closeACLs(context.WithoutCancel(ctx), plan); {
	case closeErr != nil && err != nil:
		return fmt.Errorf("%w; some ACLs may still allow you more than those of the copy: %w", err, closeErr)
	case closeErr != nil:
		return fmt.Errorf("the nodes are written, but some ACLs are not those of the copy, and may allow you more: %w", closeErr)
	}
	return err
}

// closeACLs writes the ACLs that follow the data. It skips the nodes that are deleted.
func (im *Import) closeACLs(ctx context.Context, plan *Plan) error {
	_, err := subtree.Parallel(ctx, plan.closing, func(ctx context.Context, c *Change) (none struct{}, err error) {
		op, ok := c.closingOp()
		if !ok {
			return none, nil
		}
		attempts := 0
		err = retry.IfLost(ctx, func() error {
			attempts++
			_, err := im.Client.Do(ctx, op)
			return err
		})
		if errors.Is(err, sdk.CodeNoNode) || attempts > 1 && errors.Is(err, sdk.CodeNoAuth) { // the lost attempt has closed it
			err = nil
		}
		return none, err
	})
	return err
}

// closingOp returns the operation of a closing change that suits the data which the node has now, or false if there is none.
func (c *Change) closingOp() (op sdk.Op, ok bool) {
	op = c.fixed[0]
	switch n := c.node; {
	case n.isNew():
		return op, n.written != notApplied // otherwise another client may have created it
	case n.do == set && n.written == notApplied:
		op.ACL = n.live.ACL
		return op, !subtree.HidesHashes(op.ACL)
	case n.do == set && n.written == unknownOutcome:
		op.ACL = n.narrowed
	}
	return op, len(op.ACL) > 0
}
