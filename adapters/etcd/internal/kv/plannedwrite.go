package kv

import (
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// maxAttempts limits the multis of one write.
const maxAttempts = 100

var errConflict = status.Error(codes.Aborted, "etcdserver: other clients keep changing the keys that the request depends on")

// plannedWrite carries out a transaction at feature level 3. It tries the transaction at this member, and sends one multi
// that checks everything that has decided what to write. If a check fails, it brings the member up to date and tries again.
type plannedWrite struct {
	planner
	txn       *sdk.KeyTxn
	traffic   traffic
	conflicts int // multis that have failed

	// Validators judge a multi before its checks run. So their refusal counts only if what it rested on was up to date.
	refusal error
	depends []dependency // of the last multi
}

func (t *plannedWrite) run(ctx context.Context) (*sdk.KeyResult, error) {
	for attempt := range maxAttempts {
		if result, err := t.attempt(ctx, attempt > 0 || hasStep(t.txn, isEarlier)); result != nil || err != nil {
			return result, err
		}
	}
	return nil, errConflict
}

// attempt tries the transaction once. With refresh it brings the member up to date first. It returns neither a result nor an
// error if another attempt is needed.
func (t *plannedWrite) attempt(ctx context.Context, refresh bool) (*sdk.KeyResult, error) {
	leave, err := t.traffic.enter(ctx, client.CallOf(ctx).Client, t.conflicts)
	if err != nil {
		return nil, store.Failure(err)
	}
	defer leave()
	if refresh {
		if err := t.store.Barrier(ctx); err != nil {
			return nil, err
		}
	}
	p, err := newPlan(ctx, t.store, t.txn)
	switch {
	case !refresh && (err != nil || len(p.writes) == 0):
		return nil, nil
	case err != nil:
		return nil, err
	case len(p.writes) == 0:
		return p.result, nil
	case t.refusal != nil && slices.Equal(t.depends, p.depends):
		return nil, t.refusal
	}
	t.refusal, t.depends = nil, p.depends
	return t.commit(ctx, p)
}

func (t *plannedWrite) commit(ctx context.Context, p *plan) (*sdk.KeyResult, error) {
	multi := t.multi(p)
	replies, err := t.store.Write(ctx, multi)
	if err != nil {
		return nil, err
	}
	reply := &replies[0]
	if again, err := t.createParents(ctx, &multi, reply); again {
		return nil, err
	}
	if reply.Result.Refusal != nil && len(t.depends) > 0 {
		t.refusal = store.Refusal(reply)
		return nil, nil
	}
	if code, _ := store.Outcome(reply); code != sdk.OK {
		t.conflicts++
		return nil, t.learn(ctx, &multi, reply)
	}
	result, err := t.resultOf(ctx, p, reply.Zxid)
	if err != nil {
		return nil, errNoReply
	}
	return result, nil
}

// resultOf returns the result of a plan whose multi was applied with a zxid. Other writes may have come between the two.
func (t *plannedWrite) resultOf(ctx context.Context, p *plan, zxid int64) (*sdk.KeyResult, error) {
	revision, err := t.store.RevisionAfter(ctx, zxid, p.base, p.result.Zxid)
	if err != nil {
		return nil, err
	}
	others := revision - p.result.Revision
	if others > 0 && p.reads {
		return t.store.ReadKeys(ctx, revision-1, t.txn)
	}
	p.result.Revision = revision
	eachRun(t.txn, p.result, func(_ *sdk.KeyStep, done *sdk.KeyStepResult) { done.Revision += others })
	return p.result, nil
}
