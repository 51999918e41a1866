package subtree

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/data/batching"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// Refused names a node that is not written because of a rule.
type Refused struct {
	Path   string `json:"path"`
	Rule   string `json:"refusedBy"`
	Reason string `json:"reason"`
}

// String names the node, the rule and the reason.
func (r Refused) String() string {
	return fmt.Sprintf("%s: refused by %s: %s", r.Path, r.Rule, strings.TrimPrefix(r.Reason, r.Path+": "))
}

// nodeSteps returns the batched steps that precede the writes of rules.
func (p *Plan) nodeSteps() []Step {
	if i := slices.IndexFunc(p.batched, func(s Step) bool { return s.rank() > 0 }); i >= 0 {
		return p.batched[:i]
	}
	return p.batched
}

// job returns a job for the node steps. The function send returns the step of its argument that has failed.
func (p *Plan) job(ctx context.Context, send func(context.Context, []Step) (*Step, error)) *batching.Job {
	var changes []batching.Change
	for _, s := range p.nodeSteps() {
		c := batching.Change{Path: s.Path, New: s.ops[len(s.ops)-1].Data, Size: s.weight(), Last: s.Do == "counter"}
		c.Creates, c.Deletes = s.Do == "create" || s.Do == "replace", s.Do == "delete" || s.Do == "replace"
		if s.node.live != nil {
			c.Old = s.node.live.Data
		}
		changes = append(changes, c)
	}
	return batching.New(changes, p.sender(ctx, send))
}

// sender adapts a function that sends steps to the indexes of a job.
func (p *Plan) sender(ctx context.Context, send func(context.Context, []Step) (*Step, error)) batching.Send {
	return func(batch []int) (int, error) {
		steps := make([]Step, len(batch))
		for at, i := range batch {
			steps[at] = p.batched[i]
		}
		failed, err := send(ctx, steps)
		if p.cluster.ExceedsLimit(err) {
			return -1, fmt.Errorf("%w: %w", batching.ErrTooLarge, err)
		}
		return slices.IndexFunc(steps, func(s Step) bool { return failed != nil && s.node == failed.node && s.Do == failed.Do }), err
	}
}

// validate sends steps in a transaction that changes nothing.
func (p *Plan) validate(ctx context.Context, steps []Step) (*Step, error) {
	size := 0
	for i := range steps {
		size += steps[i].weight()
	}
	if size > wire.HighestFrameLimit {
		return nil, batching.ErrTooLarge
	}
	end := Step{Do: stop.Do, ops: []sdk.Op{EndOfTrial(p.dryRun)}}
	failed, err := p.cluster.sendSteps(ctx, append(slices.Clip(steps), end))
	unread := errors.Is(err, sdk.CodeBadArguments) || errors.Is(err, sdk.CodeConnectionLoss) ||
		err != nil && strings.Contains(err.Error(), sdk.ReasonTooLarge) // the HTTP API gives no code
	switch {
	case batching.IsRefusal(err):
	case failed != nil && failed.Do == stop.Do:
		return nil, nil
	case unread && size+opBytes > wire.DefaultFrameLimit && len(steps) == 1: // the step may fit without the end of the trial
		return nil, nil
	case unread && size > batchBytes:
		return nil, batching.ErrTooLarge
	case p.dryRun && (errors.Is(err, sdk.CodeNoNode) || errors.Is(err, sdk.CodeNotEmpty)): // it needs an earlier step
		return nil, nil
	case p.dryRun && errors.Is(err, sdk.CodeNoAuth) && len(p.opening) > 0:
		return nil, nil
	}
	return failed, err
}

// findRefusals asks the server which node steps the rules refuse, and changes nothing.
func (p *Plan) findRefusals(ctx context.Context) error {
	job, err := p.job(ctx, p.validate), batching.ErrTooLarge
	if isOneBatch(p.nodeSteps()) {
		job.SkipRefused = p.skipRefused
		err = job.CheckAtOnce()
	}
	if errors.Is(err, batching.ErrTooLarge) {
		var undecided int
		job = p.job(ctx, p.validate)
		undecided, err = job.Check()
		p.Untried += undecided
	}
	if err != nil {
		return err
	}
	err = p.noteRefusals(job.Refusals())
	p.MoreRefusals = job.HasMoreRefusals()
	if p.MoreRefusals {
		return fmt.Errorf("rules refuse more than %d nodes, and %s; first: %w", len(p.Refused), batching.StoppedEarly, errors.Unwrap(err))
	}
	return err
}

// noteRefusals fills Refused, and returns an error unless the list is empty.
func (p *Plan) noteRefusals(list []batching.Refusal) error {
	p.Refused = nil
	for _, r := range list {
		p.Refused = append(p.Refused, Refused{Path: p.batched[r.Change].Path, Rule: r.Rule, Reason: r.Reason})
	}
	switch len(list) {
	case 0:
		return nil
	case 1:
		return list[0].Err
	}
	return fmt.Errorf("rules refuse %d nodes, first: %w", len(list), list[0].Err)
}
