package rules

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/access/own"
	"github.com/grove-coordination/grove/cmd/internal/system/retry"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// maxCommits limits the attempts at one transaction.
const maxCommits = 5

var errChangedMeanwhile = errors.New("another client has changed the rules meanwhile: look at them with --dry-run, and apply again")

// Apply uploads the modules of a plan from [NewPlan], writes its rules, and deletes the modules that no rule needs any more.
// It uses one transaction, or with split as few as possible. It fails if another client has changed a rule of the space.
func (p *Plan) Apply(ctx context.Context, c *client.Client, split bool) error {
	defer timeout.Pause(ctx)()
	err := retryStep(ctx, func(ctx context.Context) error { return createRoot(ctx, c) })
	leftToServer := p.From.Space != "" && errors.Is(err, sdk.CodeNoAuth) // which creates it with the first rule of an owner
	if err != nil && !leftToServer {
		return err
	}
	return p.withModules(ctx, c, func() error { return p.writeAll(ctx, c, split) })
}

// createRoot creates the parent of the rules, unless it exists.
func createRoot(ctx context.Context, c *client.Client) error {
	_, exists, err := c.Exists(ctx, admit.RulesRoot)
	if err != nil || exists {
		return err
	}
	err = own.Create(ctx, c, admit.RulesRoot, nil)
	if errors.Is(err, sdk.CodeNodeExists) {
		return nil
	}
	return err
}

// retryStep gives a step the full timeout, and repeats it after a lost connection.
func retryStep(ctx context.Context, step func(ctx context.Context) error) error {
	return retry.IfLost(ctx, func() error { return timeout.Step(ctx, step) })
}

// writeAll writes the rules of a plan.
func (p *Plan) writeAll(ctx context.Context, c *client.Client, split bool) error {
	left := p.names()
	for all, before := len(left), p.From; len(left) > 0; {
		n := len(left)
		for split && n > 1 && p.Size(left[:n]) > UsualRequest {
			n--
		}
		err := p.write(ctx, c, before, left[:n])
		if err == nil {
			left = left[n:]
			if len(left) > 0 {
				before, err = p.reread(ctx, c, left)
			}
		}
		if err != nil && len(left) < all {
			return fmt.Errorf("%w; %d of %d changes are made", err, all-len(left), all)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// reread reads the rules again. It returns errChangedMeanwhile unless the plan is carried out but for the named rules.
func (p *Plan) reread(ctx context.Context, c *client.Client, left []string) (*Installed, error) {
	now, err := ReadInstalled(ctx, c, p.From.Space)
	if err != nil {
		return nil, err
	}
	rest, err := NewPlan(now, p.wanted)
	if err == nil && !slices.Equal(rest.names(), left) {
		err = errChangedMeanwhile
	}
	return now, err
}

// write changes the named rules in one transaction, unless another client has changed a rule since they were read.
func (p *Plan) write(ctx context.Context, c *client.Client, before *Installed, names []string) error {
	t := newTransaction(p, before, names)
	for attempt := 1; ; attempt++ {
		results, err := t.run(ctx, c)
		lost := errors.Is(err, sdk.CodeConnectionLoss)
		if !lost && !errors.Is(err, sdk.CodeBadVersion) && !errors.Is(err, sdk.CodeNodeExists) && !errors.Is(err, sdk.CodeNoNode) {
			return t.blame(results, err)
		}
		now, readErr := ReadInstalled(ctx, c, before.Space)
		switch {
		case readErr != nil:
			return fmt.Errorf("%w, and then: %w", err, readErr)
		case lost && t.isDone(now):
			return nil
		case !now.equal(before):
			return errChangedMeanwhile
		case lost && t.isLarge() && attempt > 1: // a server closes the connection for a request far above its limit
			return t.tooLarge()
		case attempt >= maxCommits:
			return err
		}
		// The rules of another space have changed, or the leader. The last attempt ignores the changes of other spaces.
		t.before, t.seesAdditions = now, t.seesAdditions && attempt < maxCommits-1
	}
}
