package dirimport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/data/batching"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// ErrChangedMeanwhile reports that another client has written between the reads and the transaction.
var ErrChangedMeanwhile = errors.New("another client has changed the subtree meanwhile")

// transaction holds changes that the server applies together.
type transaction struct {
	guards  []sdk.Op
	changes []*Change
}

// parts yields the operations, each time with the change to which they belong: nil for the guards. If an earlier transaction
// has to create the parent of a node, they check that the parent exists, because a put would create it.
func (t transaction) parts(yield func([]sdk.Op, *Change) bool) {
	if !yield(t.guards, nil) {
		return
	}
	exists := map[*Change]bool{nil: true}
	for _, c := range t.changes {
		checksParent := !exists[c.parent] && c.node.record == nil // the client of a restore may be unable to read the parent
		if checksParent && !yield([]sdk.Op{{Kind: sdk.OpCheck, Path: c.parent.Path, Version: sdk.AnyVersion}}, c) || !yield(c.ops(), c) {
			return
		}
		if c.node.record == nil {
			exists[c], exists[c.parent] = true, true
		}
	}
}

// ops returns the operations, and the change to which each belongs.
func (t transaction) ops() (ops []sdk.Op, owners []*Change) {
	ops = make([]sdk.Op, 0, len(t.guards)+2*len(t.changes)+1) // most changes have a check, and a trial adds its end
	for part, c := range t.parts {
		for i := range part {
			ops, owners = append(ops, part[i]), append(owners, c)
		}
	}
	return ops, owners
}

// size estimates the bytes of the request.
func (t transaction) size() (size int) {
	for part := range t.parts {
		size += sizeOf(part)
	}
	return size
}

// sizeOf estimates the bytes of a request.
func sizeOf(ops []sdk.Op) int {
	const header, aclEntry = 40, 12
	size := 0
	for i := range ops {
		size += header + ops[i].Size() + aclEntry*len(ops[i].ACL)
	}
	return size
}

// outcome says whether the server has applied a write.
type outcome uint8

const (
	notApplied outcome = iota
	unknownOutcome
	wasApplied
)

// noteOutcome records the result of the real transaction in its changes.
func (t transaction) noteOutcome(err error) {
	for _, c := range t.changes {
		c.applied = err == nil
		switch {
		case c.Do == counter: // the data of its node may be refused
		case err == nil:
			c.node.written = wasApplied
		case errors.Is(err, client.ErrUnknownOutcome):
			c.node.written = max(c.node.written, unknownOutcome)
		}
	}
}

// isLargestSet reports whether a transaction is one set of a restore that may exceed the server's limit only as a multi.
func (t transaction) isLargestSet() bool {
	if len(t.guards) > 0 || len(t.changes) != 1 {
		return false
	}
	c := t.changes[0]
	return c.Do == set && c.node.record != nil && len(c.data) > batching.Bytes && fitsAlone(c.Path, c.data)
}

// send applies a transaction, or lets the server judge it in a trial that changes nothing. With an error, it returns the
// change that has caused it, if there is one.
func (im *Import) send(ctx context.Context, t transaction, trial bool) (*Change, error) {
	c, err := im.request(ctx, t, trial)
	if !trial {
		t.noteOutcome(err)
	} else if errors.Is(err, batching.ErrTooLarge) && t.isLargestSet() {
		return nil, nil
	}
	return c, err
}

var errBeyondAnyLimit = fmt.Errorf("%w: no server accepts more than 64 MiB", batching.ErrTooLarge)

func (im *Import) request(ctx context.Context, t transaction, trial bool) (*Change, error) {
	ops, owners := t.ops()
	if trial {
		ops = append(ops, subtree.EndOfTrial(im.DryRun))
	}
	size := sizeOf(ops)
	if size > wire.HighestFrameLimit {
		return nil, errBeyondAnyLimit
	}
	request := sdk.Op{Kind: sdk.OpMulti, Ops: ops}
	if !trial && t.isLargestSet() {
		request = ops[0]
	}
	var result sdk.Result
	do := func(ctx context.Context) (err error) {
		result, err = im.Client.Do(ctx, request)
		return err
	}
	var err error
	if len(t.changes) > 0 && t.changes[0].stage() == ruleStage { // the server waits for a compiler
		err = do(ctx)
	} else {
		err = timeout.Step(ctx, do)
	}
	if request.Kind != sdk.OpMulti {
		return owners[0], err
	}
	at := slices.IndexFunc(result.Multi, func(r sdk.OpResult) bool { return r.Code != sdk.OK })
	switch {
	case result.Refusal != nil:
		at, err = result.Refusal.Op, result.Refusal
	case at >= 0:
		err = result.Multi[at].Code
	case err == nil:
		noteDefaults(ops, owners, result.Multi)
		return nil, nil
	}
	switch {
	case at == len(owners): // the trial has reached its end
		return nil, nil
	case errors.Is(err, client.ErrNoMessages):
		return nil, err
	case im.cluster.ExceedsLimit(err), result.Refusal != nil && strings.HasPrefix(result.Refusal.Reason, sdk.ReasonTooLarge):
		return nil, fmt.Errorf("%w: %w", batching.ErrTooLarge, err)
	case at < 0 && result.Refusal == nil && errors.Is(err, sdk.CodeBadArguments): // the server has not read the operations
		return nil, fmt.Errorf("%w: the server refused a request of %d bytes (zookeeper.max_frame)", batching.ErrTooLarge, size)
	case trial && size > wire.DefaultFrameLimit && errors.Is(err, sdk.CodeConnectionLoss):
		return nil, fmt.Errorf("%w: the server closed the connection at a request of %d bytes (zookeeper.max_frame)", batching.ErrTooLarge, size)
	case trial && errors.Is(err, client.ErrUnknownOutcome):
		return nil, cmp.Or(ctx.Err(), errors.New("the server did not answer the validation of the change"))
	case at < 0:
		return nil, err
	case slices.Contains([]error{sdk.CodeBadVersion, sdk.CodeNoNode, sdk.CodeNodeExists, sdk.CodeNotEmpty}, err):
		return owners[at], fmt.Errorf("%w, at %s", ErrChangedMeanwhile, ops[at].Path)
	case owners[at] == nil:
		return nil, fmt.Errorf("%s: %w", ops[at].Path, err)
	}
	return owners[at], fmt.Errorf("%s: %w", owners[at].Name(), err)
}

// noteDefaults marks the changes whose nodes have not got the length of their files.
func noteDefaults(ops []sdk.Op, owners []*Change, results []sdk.OpResult) {
	for i, r := range results {
		if ops[i].Data != nil && r.Stat.Czxid != 0 { // the result of a plain create has no Stat
			owners[i].Filled = int(r.Stat.DataLength) != len(ops[i].Data)
		}
	}
}
