package kv

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/etcd/internal/mirror"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// transaction holds one request across its attempts.
type transaction struct {
	planner
	request   *pb.TxnRequest
	current   bool // the mirror is new enough to answer without a write
	conflicts int  // multis that have failed
	call      *client.Call
	traffic   traffic
	memory    int // that the last plan and its reply need

	// Validators judge a multi before its checks run. So their refusal counts only if what it rested on was up to date.
	refusal error
	depends []dependency // of the last multi
}

// attempt tries the request once. With refresh it brings the mirror up to date first. It returns neither a response nor an
// error if another attempt is needed.
func (t *transaction) attempt(ctx context.Context, refresh bool) (response *pb.TxnResponse, err error) {
	if err := t.call.Reserve(ctx, t.memory); err != nil {
		return nil, err
	}
	leave, err := t.traffic.enter(ctx, t.call.Client, t.conflicts)
	if err != nil {
		return nil, store.Failure(err)
	}
	defer leave()
	if refresh {
		if _, err := t.store.Sync(ctx); err != nil {
			return nil, err
		}
		t.current = true
	}
	var plan evaluation
	var pin mirror.Pin
	var zxid int64
	var fits bool
	t.store.Mirror.Read(func(view mirror.View) {
		plan, zxid = evaluation{view: view, base: view.Revision()}, view.Zxid()
		plan.txn(t.request)
		t.memory, fits = plan.memory, t.call.TryReserve(plan.memory)
		if pin = view.Pin(plan.oldest); fits && plan.err == nil && !plan.writes() && t.current {
			response = answer(t.request, &evaluation{view: view, base: plan.base, mode: answering})
		}
	})
	defer pin.Release()
	switch {
	case !t.current && (plan.err != nil || !plan.writes() || plan.oldest > 0):
		return nil, nil
	case plan.err != nil || response != nil:
		return response, plan.err
	case !fits:
		return nil, nil
	case t.refusal != nil && slices.Equal(t.depends, plan.depends):
		return nil, t.refusal
	}
	done, err := t.traffic.send(ctx, t.call.Client, plan.bytes)
	if err != nil {
		return nil, store.Failure(err)
	}
	defer done()
	t.refusal, t.depends = nil, plan.depends
	return t.commit(ctx, t.multi(&plan, zxid), pin)
}

// commit sends a multi. If it succeeds, commit evaluates the request at the revision before it.
func (t *transaction) commit(ctx context.Context, multi sdk.Op, pin mirror.Pin) (response *pb.TxnResponse, err error) {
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
	if err := t.store.Mirror.Await(ctx, 0, reply.Zxid); err != nil {
		return nil, store.Failure(err)
	}
	t.store.Mirror.Read(func(view mirror.View) {
		response = answer(t.request, &evaluation{view: view, base: view.RevisionAt(reply.Zxid, pin) - 1, mode: replaying})
	})
	return response, nil
}

func answer(r *pb.TxnRequest, e *evaluation) *pb.TxnResponse {
	response := e.txn(r)
	response.Header = e.header()
	return response
}
