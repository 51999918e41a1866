package admit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// run calls the validator and gives what it has read; when it fails, the rule's on_error decides, which rests on
// nothing.
func (d *Door) run(ctx context.Context, rule *active, write sdk.Write, op *sdk.Op, at []int) ([]txn.Guard, *sdk.Rejection) {
	rule.counts.calls.Add(1)
	guards, err := d.call(ctx, rule, write, op, at)
	var refusal *sdk.Rejection
	switch {
	case err == nil:
		return guards, nil
	case errors.As(err, &refusal):
		return guards, refusal
	}
	if times := rule.counts.failed.Add(1); times&(times-1) == 0 { // the 1st, 2nd, 4th, 8th … time
		d.cfg.Logger.Warn("validator failed", "validator", rule.Name, "times", times, "on_error", rule.OnError, "error", err)
	}
	if rule.OnError == "allow" {
		return nil, nil
	}
	return nil, &sdk.Rejection{Code: sdk.CodeBadArguments, Reason: fmt.Sprintf("validator failed: %v", err)}
}

// call has the validator judge, unless it is not there, or quarantined and busy with other writes.
func (d *Door) call(ctx context.Context, rule *active, write sdk.Write, op *sdk.Op, at []int) ([]txn.Guard, error) {
	patience := denyWait
	if rule.OnError == "allow" {
		patience = allowWait
	}
	if err := rule.await(ctx, patience); err != nil {
		return nil, err
	}
	wait, err := rule.breaker.turn(write.Session, time.Now())
	if err == nil && wait > 0 {
		err = pause(ctx, wait)
	}
	if err != nil {
		return nil, err
	}
	began := time.Now()
	guards, err := d.validate(ctx, rule, write, op, at)
	_, refused := errors.AsType[*sdk.Rejection](err)
	switch {
	case err == nil || refused:
		if rule.breaker.did() {
			d.cfg.Logger.Info("validator is no longer quarantined", "validator", rule.Name)
		}
	case ctx.Err() == nil:
		if rule.breaker.failed(write.Session, time.Since(began), err) {
			d.cfg.Logger.Error("validator is quarantined", "validator", rule.Name, "on_error", rule.OnError, "error", err)
		}
	}
	return guards, err
}

// pause waits, or returns the error of ctx when that ends before.
func pause(ctx context.Context, wait time.Duration) error {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// validate shows the validator what its rule lets it see, and asks.
func (d *Door) validate(ctx context.Context, rule *active, write sdk.Write, op *sdk.Op, at []int) ([]txn.Guard, error) {
	if !rule.looks() {
		return nil, rule.counts.measure(ctx, rule.validator, write)
	}
	v := view{nodes: d.cfg.Nodes}
	if v.show(rule.Reads, &write, op, at); v.err != nil {
		return nil, v.err
	}
	err := rule.counts.measure(ctx, rule.validator, write)
	return v.guards, cmp.Or(v.err, err)
}
