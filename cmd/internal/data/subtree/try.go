package subtree

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/batching"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// EndOfTrial returns the last operation of a trial. Its path is invalid, so the server applies nothing, but only after it
// has judged the operations before it. The audit log shows the path. Only a dry run gets the warnings of rules.
func EndOfTrial(dryRun bool) sdk.Op {
	op := sdk.Op{Kind: sdk.OpCheck, Path: "trial", Version: sdk.AnyVersion}
	if dryRun {
		op.Path = "dry-run"
	}
	return op
}

// IsTrial reports whether a request ends with [EndOfTrial], and therefore changes nothing.
func IsTrial(op *sdk.Op) bool {
	if len(op.Ops) == 0 {
		return false
	}
	last := &op.Ops[len(op.Ops)-1]
	return last.Kind == sdk.OpCheck && (last.Path == EndOfTrial(true).Path || last.Path == EndOfTrial(false).Path)
}

var stop = Step{Do: "stop", ops: []sdk.Op{EndOfTrial(true)}}

// wrongVersion turns the version of an ACL into one that the node does not have. A server checks the version last.
const wrongVersion = 1 << 30

// Try lets the server judge the steps, with permissions, validators and quotas, in requests that change nothing. It returns
// the error that Write would meet. A step that depends on an earlier transaction of Write cannot always be tried; Untried
// counts those.
func (p *Plan) Try(ctx context.Context) error {
	p.dryRun = true
	if err := p.tryACLs(ctx); err != nil {
		return fmt.Errorf("the real run would fail: %w", err)
	}
	t := trial{Plan: p, creates: make(map[*pair]*Step), reopened: make(map[*pair]bool), emptied: make(map[*pair]int)}
	for _, s := range p.opening {
		t.reopened[s.node] = !p.access.permits(s.node.live.ACL, s.node.needs)
	}
	untried := p.Untried
	if err := t.addAll(ctx, p.nodeSteps()); batching.IsRefusal(err) || p.cluster.ExceedsLimit(err) {
		p.Untried = untried + len(p.batched) - len(p.nodeSteps()) + len(p.cycled)
		if err := p.findRefusals(ctx); err != nil {
			return fmt.Errorf("the real run would fail: %w", err)
		}
		p.warn("the server has validated several transactions, each without those before it; together they may exceed a quota")
		return nil
	} else if err != nil {
		return err
	}
	if err := t.addAll(ctx, p.batched[len(p.nodeSteps()):]); err != nil {
		return err
	}
	if t.number > 1 {
		p.warn("the server has validated %d transactions, each without those before it; together they may exceed a quota", t.number)
	}
	for i := range p.cycled {
		if err := cmp.Or(t.add(ctx, &p.cycled[i]), t.flush(ctx)); refusesCycle(err) {
			p.leaveCounter(p.cycled[i].node, errors.Unwrap(err).Error())
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (p *Plan) tryACLs(ctx context.Context) error {
	existing := slices.DeleteFunc(slices.Clone(p.closing), func(s Step) bool { return s.node.isNew() || s.node.change == remove })
	p.Untried += len(p.closing) - len(existing)
	_, err := Parallel(ctx, slices.Concat(p.opening, existing), func(ctx context.Context, s Step) (none struct{}, err error) {
		op := s.ops[0]
		op.Version = (s.node.live.Stat.Aversion ^ wrongVersion) & (1<<31 - 1)
		if _, err = p.cluster.client.Do(ctx, op); errors.Is(err, sdk.CodeBadVersion) {
			err = nil
		}
		return none, err
	})
	return err
}

// trial packs steps into transactions that fail at their end. No transaction sees those before it, so each repeats the
// creates of the parents that its steps need.
type trial struct {
	*Plan
	creates  map[*pair]*Step // of the new nodes so far; nil if it was not tried
	reopened map[*pair]bool  // its ACL allows the steps only after it is changed
	emptied  map[*pair]int   // the first transaction with the delete of a child, or -1 if one was not tried

	number int // of the transaction that is being filled
	steps  []Step
	has    map[*pair]bool // nodes that it creates
	size   int
}

// addAll tries steps.
func (t *trial) addAll(ctx context.Context, steps []Step) error {
	for i := range steps {
		if err := t.add(ctx, &steps[i]); err != nil {
			return err
		}
	}
	return t.flush(ctx)
}

// add puts a step into the current transaction or into a new one, or counts it as untried.
func (t *trial) add(ctx context.Context, s *Step) error {
	parents, size := t.missingParents(s)
	if len(t.steps) > 0 && (t.size+size > batchBytes || s.isRule() != t.steps[len(t.steps)-1].isRule()) {
		if err := t.flush(ctx); err != nil {
			return err
		}
		parents, size = t.missingParents(s)
	}
	tried := t.canTry(s, parents, size)
	if s.Do == "create" || s.Do == "replace" {
		if t.creates[s.node] = nil; tried {
			t.creates[s.node] = s
		}
	}
	if _, known := t.emptied[s.node.parent]; s.Do == "delete" && !tried {
		t.emptied[s.node.parent] = -1
	} else if s.Do == "delete" && !known {
		t.emptied[s.node.parent] = t.number
	}
	if !tried {
		t.Untried++
		return nil
	}
	if t.has == nil {
		t.has = make(map[*pair]bool)
	}
	for _, each := range append(parents, s) {
		t.steps, t.has[each.node] = append(t.steps, *each), true
	}
	t.size += size
	return nil
}

// missingParents returns the creates that must precede a step and that the transaction lacks, and the weight of all of them
// and the step. A create that was not tried is nil.
func (t *trial) missingParents(s *Step) (creates []*Step, size int) {
	n := s.node
	if _, earlier := t.creates[n]; !earlier {
		n = n.parent
	}
	for size = s.weight(); n != nil && n.isNew() && !t.has[n]; n = n.parent {
		if creates = append(creates, t.creates[n]); t.creates[n] != nil {
			size += t.creates[n].weight()
		}
	}
	slices.Reverse(creates)
	return creates, size
}

// canTry reports whether the server would judge a step in the current transaction as it will in the real run.
func (t *trial) canTry(s *Step, parents []*Step, size int) bool {
	guard := s.node.parent // whose ACL decides
	if s.Do == "set" || s.Do == "counter" {
		guard = s.node
	}
	since, hasChildren := t.emptied[s.node]
	switch {
	case t.reopened[guard], slices.Contains(parents, nil), size-s.weight() > batchBytes/2:
		return false
	case (s.Do == "delete" || s.Do == "replace") && hasChildren && since != t.number:
		return false
	case s.rank() > 0 && (t.number > 0 || len(parents) > 0): // a rule needs its module and its parent
		return false
	}
	// The stop must not be what makes a request too long for the default limit.
	return size+opBytes <= wire.DefaultFrameLimit || len(s.Path)+len(s.ops[len(s.ops)-1].Data)+setBytes > wire.DefaultFrameLimit
}

// flush sends the current transaction, and begins the next.
func (t *trial) flush(ctx context.Context) error {
	if len(t.steps) == 0 {
		return nil
	}
	failed, err := t.cluster.sendSteps(ctx, append(t.steps, stop))
	t.number, t.steps, t.has, t.size = t.number+1, nil, nil, 0
	if failed == nil || failed.Do != stop.Do {
		return fmt.Errorf("the real run would fail: %w", err)
	}
	return nil
}
