package subtree

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/grove-coordination/grove/cmd/internal/data/batching"
	"github.com/grove-coordination/grove/cmd/internal/system/retry"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// Write makes the steps. An error says how many are made; a new plan has the rest. Write takes back the permissions that it
// has given to the client even then. The caller asks Incomplete afterwards.
func (p *Plan) Write(ctx context.Context) error {
	w := writer{Plan: p}
	p.dryRun, p.Refused = false, nil
	err := w.setACLs(ctx, p.opening)
	if err == nil {
		err = w.writeBatches(ctx)
	}
	if err == nil {
		err = w.cycleCounters(ctx)
	}
	if err = cmp.Or(err, w.refusal); err != nil {
		p.Applied, p.Written = len(w.done), w.done
		err = fmt.Errorf("%s%d of %d changes are made: %w", atLeast(err), len(w.done), len(p.Steps), err)
	}
	closing := p.closing
	if err != nil && len(w.done) == 0 && !errors.Is(err, client.ErrUnknownOutcome) {
		closing = nil
	}
	switch closeErr := w.closeACLs(context.WithoutCancel(ctx), closing); {
	case closeErr != nil && err != nil:
		return fmt.Errorf("%w; some ACLs may still allow you more than those of the copy: %w", err, closeErr)
	case closeErr != nil:
		return fmt.Errorf("the nodes are written, but some ACLs are not those of the copy, and may allow you more: %w", closeErr)
	}
	return err
}

func atLeast(err error) string {
	if errors.Is(err, client.ErrUnknownOutcome) {
		return "at least "
	}
	return ""
}

// writer records the steps of a plan that are made.
type writer struct {
	*Plan
	mu      sync.Mutex // guards done while setACLs runs
	done    []Step
	refusal error // for the nodes that are skipped
}

func (w *writer) record(steps ...Step) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.done = append(w.done, steps...)
}

// setACLs makes steps concurrently, because a transaction cannot change an ACL.
func (w *writer) setACLs(ctx context.Context, steps []Step) error {
	_, err := Parallel(ctx, steps, func(ctx context.Context, s Step) (sdk.Result, error) {
		result, err := w.cluster.client.Do(ctx, s.ops[0])
		if err == nil {
			w.record(s)
		}
		return result, err
	})
	return err
}

// closingOp returns the operation of a closing step that suits the data which the node has now, or false if there is none.
func closingOp(s *Step) (op sdk.Op, ok bool) {
	op = s.ops[0]
	switch n := s.node; {
	case n.isNew():
		return op, n.written != notApplied // otherwise another client may have created it
	case n.change == set && n.written == notApplied:
		op.ACL = n.live.ACL
		return op, !HidesHashes(op.ACL)
	case n.change == set && n.written == unknown:
		op.ACL = n.narrowed
	}
	return op, len(op.ACL) > 0
}

// closeACLs takes back the permissions that the client has given itself. It skips the nodes that are deleted.
func (w *writer) closeACLs(ctx context.Context, steps []Step) error {
	_, err := Parallel(ctx, steps, func(ctx context.Context, s Step) (none struct{}, err error) {
		op, ok := closingOp(&s)
		if !ok {
			return none, nil
		}
		attempts := 0
		err = retry.IfLost(ctx, func() error {
			attempts++
			_, err := w.cluster.client.Do(ctx, op)
			return err
		})
		if errors.Is(err, sdk.CodeNoNode) || attempts > 1 && errors.Is(err, sdk.CodeNoAuth) { // the lost attempt has closed it
			err = nil
		}
		return none, err
	})
	return err
}

func (w *writer) writeBatches(ctx context.Context) error {
	if err := w.writeNodes(ctx); err != nil {
		return err
	}
	if w.refusal != nil && !w.skipRefused { // the remaining steps replace and delete rules and modules
		return nil
	}
	for rest := w.batched[len(w.nodeSteps()):]; len(rest) > 0; {
		steps := firstBatch(rest)
		if _, err := w.writeBatch(ctx, steps); err != nil {
			return err
		}
		rest = rest[len(steps):]
	}
	return nil
}

// writeNodes makes the node steps: all or none if they fit into one transaction, and otherwise those that the rules accept.
func (w *writer) writeNodes(ctx context.Context) error {
	if steps := w.nodeSteps(); len(steps) > 0 && isOneBatch(steps) && !w.skipRefused {
		switch _, err := w.writeBatch(ctx, steps); {
		case w.cluster.ExceedsLimit(err):
		case batching.IsRefusal(err):
			if all := w.findRefusals(ctx); len(w.Refused) > 0 {
				return all
			}
			return err
		default:
			return err
		}
	}
	job := w.job(ctx, w.writeBatch)
	job.SkipRefused, job.Validate = w.skipRefused, w.sender(ctx, w.validate)
	if err := job.Write(); errors.Is(err, batching.ErrStopped) {
		return w.noteRefusals(job.Refusals())
	} else if err != nil {
		return err
	}
	refusals := job.Refusals()
	w.refusal = w.noteRefusals(refusals)
	w.raiseCounters(ctx, refusals)
	return nil
}

// raiseCounters makes up for refused creates, so that a parent does not give out the number of a restored child again.
func (w *writer) raiseCounters(ctx context.Context, refusals []batching.Refusal) {
	raised := make(map[*pair]bool)
	for _, r := range refusals {
		s := &w.batched[r.Change]
		parent := s.node.parent
		if s.Do != "create" || parent == nil || raised[parent] || parent.isMissing() {
			continue
		}
		raised[parent] = true
		if _, wants := parent.sequences(); wants > 0 {
			raise := sdk.Op{Kind: sdk.OpRaiseSequence, Path: parent.path, Sequence: wants}
			if _, err := w.cluster.send(ctx, []sdk.Op{raise}, false); err != nil {
				w.warn("the counter of %s may be below %d: %v", parent.path, wants, err)
			}
		}
	}
}

func (p *pair) isMissing() bool { return p.change == create && p.written == notApplied }

// writeBatch makes steps in one transaction. If that fails, it returns the step that has failed.
func (w *writer) writeBatch(ctx context.Context, steps []Step) (*Step, error) {
	if !isOneBatch(steps) { // a server may close the connection, which would leave the outcome of a write unknown
		if failed, err := w.validate(ctx, steps); err != nil {
			return failed, err
		}
	}
	failed, err := w.cluster.sendSteps(ctx, steps)
	for i := range steps {
		if steps[i].Do == "counter" { // the data of its node may be refused
			continue
		}
		if n := steps[i].node; err == nil {
			n.written = applied
		} else if errors.Is(err, client.ErrUnknownOutcome) {
			n.written = max(n.written, unknown)
		}
	}
	if err == nil {
		w.record(steps...)
	}
	return failed, err
}

// cycleCounters continues after a refusal, because the nodes are written by then.
func (w *writer) cycleCounters(ctx context.Context) error {
	for i := range w.cycled {
		if w.cycled[i].node.isMissing() {
			continue
		}
		switch err := w.cluster.cycle(ctx, &w.cycled[i]); {
		case refusesCycle(err):
			w.leaveCounter(w.cycled[i].node, err.Error())
		case err != nil:
			return err
		default:
			w.record(w.cycled[i])
		}
	}
	return nil
}

// sendSteps sends steps in one transaction. If that fails, it returns the step that has failed, or else the first.
func (c *Cluster) sendSteps(ctx context.Context, steps []Step) (failed *Step, err error) {
	slow := slices.ContainsFunc(steps, func(s Step) bool { return s.isRule() })
	for refusals := 0; ; refusals++ {
		if refusals == maxResends {
			c.chooseFallbacks(ctx, steps)
		}
		ops, owners := opsOf(steps)
		results, err := c.send(ctx, ops, slow)
		if err == nil {
			return nil, nil
		}
		failed = owners[min(failedOp(results), len(owners)-1)]
		if !errors.Is(err, sdk.CodeBadArguments) || !failed.useFallback() {
			return failed, explainLength(failed, err)
		}
	}
}

// maxResends is how often sendSteps sends a whole transaction again to find the next parent that needs its fallback data.
const maxResends = 4

// chooseFallbacks asks the validators about each parent by itself, in a transaction that fails at its end. It leaves errors
// to the real transaction.
func (c *Cluster) chooseFallbacks(ctx context.Context, steps []Step) {
	parents := slices.DeleteFunc(slices.Clone(steps), func(s Step) bool { return !s.hasFallback() })
	_, _ = Parallel(ctx, parents, func(ctx context.Context, s Step) (none struct{}, _ error) {
		results, err := c.client.Multi(ctx, append(slices.Clip(s.ops), EndOfTrial(false))...)
		if errors.Is(err, sdk.CodeBadArguments) && failedOp(results) < len(s.ops) {
			s.useFallback() // the copy of the step shares its operations
		}
		return none, ctx.Err()
	})
}

// explainLength names the likely cause of an error for a large node. A server gives no reason for that.
func explainLength(s *Step, err error) error {
	_, refused := errors.AsType[*sdk.Refusal](err)
	likely := errors.Is(err, sdk.CodeBadArguments) || errors.Is(err, sdk.CodeConnectionLoss)
	if size := len(s.Path) + len(s.ops[len(s.ops)-1].Data); likely && !refused && size+opBytes > wire.DefaultFrameLimit {
		return fmt.Errorf("%w: %s has %d bytes with its path, so the server may need a higher zookeeper.max_frame", err, s.Path, size)
	}
	return err
}
