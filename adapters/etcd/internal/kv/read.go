package kv

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

const (
	// keyBytes is about the memory that a key takes in a result and a reply, beside its name and its value.
	keyBytes = 240
	// storedBytes is by how much each key of the store lowers the largest reply.
	storedBytes = 80
	// fewKeys is the number of keys that a step may return before its call has reserved memory for them.
	fewKeys = client.Small / keyBytes
)

// read answers a transaction from this member, when the client has room for the reply. Writes are only tried.
func read(ctx context.Context, keys *store.Store, txn *sdk.KeyTxn, linearizable bool) (*sdk.KeyResult, error) {
	if linearizable {
		if err := keys.Barrier(ctx); err != nil {
			return nil, err
		}
	}
	call := client.CallOf(ctx)
	size, err := leastSize(ctx, keys, txn)
	if err == nil && size > client.Small {
		status, _ := keys.Status(ctx) // the read reports a failure
		err = call.CheckReplyBeside(size, storedBytes*status.Keys)
	}
	for err == nil {
		if err = call.Reserve(ctx, size); err != nil { // a call that waits holds nothing
			break
		}
		var result *sdk.KeyResult
		if result, err = keys.ReadKeys(ctx, 0, txn); err != nil {
			break
		}
		if size = sizeOf(txn, result); call.TryReserve(size) {
			return result, nil
		}
	}
	if errors.Is(err, sdk.CodeFuture) && !linearizable { // another member may have shown that revision
		return read(ctx, keys, txn, true)
	}
	return nil, store.Failure(err)
}

// returnsMany reports whether the result of a step may have more than a few keys.
func returnsMany(step *sdk.KeyStep) bool {
	if step.Span.Single() {
		return false
	}
	if step.Kind == sdk.KeyDelete {
		return step.Previous
	}
	return step.Kind == sdk.KeyGet && !step.Query.CountOnly && (step.Query.Limit == 0 || step.Query.Limit > fewKeys)
}

// leastSize returns about the memory of a transaction's result without its names and values. It only counts the keys.
func leastSize(ctx context.Context, keys *store.Store, txn *sdk.KeyTxn) (bytes int, _ error) {
	if !hasStep(txn, returnsMany) {
		return 0, nil
	}
	var counts sdk.KeyTxn
	eachStep(txn, func(step *sdk.KeyStep) {
		if returnsMany(step) {
			counts.Then = append(counts.Then, sdk.KeyStep{Span: step.Span, Query: sdk.KeyQuery{CountOnly: true, Limit: step.Query.Limit}})
		}
	})
	if len(txn.If) == 0 && len(txn.Then) == 1 { // otherwise the step may not run, and its revision need not exist
		counts.Then[0].Query.Revision = txn.Then[0].Query.Revision
	}
	result, err := keys.ReadKeys(ctx, 0, &counts)
	if err != nil {
		return 0, err
	}
	for i := range result.Steps {
		count := result.Steps[i].Count
		if limit := counts.Then[i].Query.Limit; limit > 0 {
			count = min(count, limit)
		}
		bytes += keyBytes * int(count)
	}
	return bytes, nil
}

// sizeOf returns about the memory that a result and its reply take.
func sizeOf(txn *sdk.KeyTxn, result *sdk.KeyResult) (bytes int) {
	eachRun(txn, result, func(_ *sdk.KeyStep, done *sdk.KeyStepResult) {
		for i := range done.Keys {
			bytes += keyBytes + len(done.Keys[i].Key) + len(done.Keys[i].Data)
		}
	})
	return bytes
}
