package kv

import (
	"context"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// errNoReply replaces the reply to a write that was applied, if the member cannot read the revisions that the reply needs.
var errNoReply = rpctypes.ErrGRPCTimeout

// writer carries out the transactions that may write.
type writer struct{ store *store.Store }

// write carries out a transaction whose request had a size in bytes.
func (w *writer) write(ctx context.Context, txn *sdk.KeyTxn, size int) (*sdk.KeyResult, error) {
	timeout := store.Timeout
	if hasStep(txn, deletesRange) {
		timeout = w.store.DeleteTimeout(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	own := client.CallOf(ctx).Client
	done, err := awaitBytes(ctx, own, size)
	if err != nil {
		return nil, store.Failure(err)
	}
	defer done()
	// A trial finds a compacted revision, and a reply without room, before the write takes effect.
	readsHistory := hasStep(txn, isEarlier)
	if readsHistory || returnsMany(txn) {
		if _, err := read(ctx, w.store, txn, readsHistory); err != nil && (readsHistory || !dependsOnKeys(err)) {
			return nil, err
		}
	}
	if err := own.Writes.Acquire(ctx, 1); err != nil {
		return nil, store.Failure(err)
	}
	replies, err := w.store.Write(ctx, sdk.Op{Kind: sdk.OpKeys, Path: string(w.store.Root), Keys: txn})
	if own.Writes.Release(1); err == nil {
		err = store.Refusal(&replies[0])
	}
	if err == nil && readsHistory {
		err = w.readHistory(ctx, txn, replies[0].Result.Keys)
	}
	if err != nil {
		return nil, err
	}
	return replies[0].Result.Keys, nil
}

// dependsOnKeys reports whether the error of a trial may come from old keys at this member.
func dependsOnKeys(err error) bool { return err == rpctypes.ErrGRPCKeyNotFound }

func deletesRange(step *sdk.KeyStep) bool { return step.Kind == sdk.KeyDelete && !step.Span.Single() }

func isEarlier(step *sdk.KeyStep) bool { return step.Kind == sdk.KeyGet && step.Query.Revision > 0 }

// readHistory answers the gets at earlier revisions, which the cluster leaves out.
func (w *writer) readHistory(ctx context.Context, txn *sdk.KeyTxn, result *sdk.KeyResult) error {
	var gets sdk.KeyTxn
	var answers []*sdk.KeyStepResult
	eachRun(txn, result, func(step *sdk.KeyStep, done *sdk.KeyStepResult) {
		if isEarlier(step) {
			gets.Then, answers = append(gets.Then, *step), append(answers, done)
		}
	})
	found, err := readAt(ctx, w.store, 0, &gets)
	if err != nil {
		return errNoReply
	}
	for i, done := range answers {
		done.Keys, done.Count, done.More = found.Steps[i].Keys, found.Steps[i].Count, found.Steps[i].More
	}
	return nil
}

// smallWrite is the bytes of a write that does not wait for its client's large ones, such as the release of a lock.
const smallWrite = 4 << 10

// awaitBytes waits until a client may have a further write of a size in flight. The caller must call done, unless there is
// an error.
func awaitBytes(ctx context.Context, own *client.Client, bytes int) (done func(), err error) {
	if bytes <= smallWrite {
		return func() {}, nil
	}
	share := min(int64(bytes), client.MaxWriteBytes)
	if err := own.WriteBytes.Acquire(ctx, share); err != nil {
		return nil, err
	}
	return func() { own.WriteBytes.Release(share) }, nil
}
