package copier

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/codes"
)

// A small request can give etcd a revision of any size: it deletes a range, ends a lease, or puts keys without their values.
// If Grove could not receive the events of such a revision, the copy sends it a request of that kind.

// A revision with more than this is large. Grove receives 8 MiB, and allows as much for the paths of a write.
const (
	largeEvents = 10_000
	largeBytes  = 4 << 20
)

func isLarge(revision []*mvccpb.Event) bool {
	return len(revision) > largeEvents || len(revision) > 1 && sizeOf(revision) > largeBytes
}

// replayLarge gives Grove the events of its next revision.
func (t *target) replayLarge(ctx context.Context, events []*mvccpb.Event) error {
	revision := revisionOf(events[0])
	header, err := t.sendLarge(ctx, events)
	if err != nil {
		return fmt.Errorf("revision %d, which changes %d keys: %w", revision, len(events), err)
	}
	if header.GetRevision() != revision {
		return t.foreignWrite()
	}
	t.revision = revision
	return t.record(ctx, false)
}

func (t *target) sendLarge(ctx context.Context, events []*mvccpb.Event) (*pb.ResponseHeader, error) {
	present, err := t.presentKeys(ctx, events)
	if err != nil {
		return nil, err
	}
	lease, err := t.endedLease(ctx, events, present)
	if err != nil {
		return nil, err
	}
	if lease != 0 {
		response := new(pb.LeaseRevokeResponse)
		t.leases.forget(lease)
		err := t.call(ctx, pb.Lease_LeaseRevoke_FullMethodName, &pb.LeaseRevokeRequest{ID: lease}, response)
		return response.GetHeader(), err
	}
	txn, err := t.transactionOf(ctx, events, present)
	if err != nil {
		return nil, err
	}
	response := new(pb.TxnResponse)
	err = t.call(ctx, pb.KV_Txn_FullMethodName, txn, response)
	return response.GetHeader(), err
}

// presentKey is what matters of a key that Grove has.
type presentKey struct {
	rank  int // among all keys, with the new ones of the revision
	lease int64
}

// presentKeys returns the keys of Grove that lie among those of some events.
func (t *target) presentKeys(ctx context.Context, events []*mvccpb.Event) (_ map[string]presentKey, err error) {
	byKey := func(a, b *mvccpb.Event) int { return bytes.Compare(a.Kv.GetKey(), b.Kv.GetKey()) }
	keys := t.keys(t.revision)
	keys.request.Key, keys.request.KeysOnly = slices.MinFunc(events, byKey).Kv.GetKey(), true
	keys.request.RangeEnd = after(slices.MaxFunc(events, byKey).Kv.GetKey())
	puts := slices.DeleteFunc(slices.Clone(events), func(e *mvccpb.Event) bool { return e.GetType() != mvccpb.Event_PUT })
	slices.SortFunc(puts, byKey)
	present := map[string]presentKey{}
	for rank := 0; keys.next(ctx, &err); rank++ {
		for ; len(puts) > 0 && bytes.Compare(puts[0].Kv.GetKey(), keys.current.GetKey()) < 0; rank++ {
			puts = puts[1:]
		}
		present[string(keys.current.GetKey())] = presentKey{rank, keys.current.GetLease()}
	}
	return present, err
}

func after(key []byte) []byte { return append(slices.Clip(key), 0) }

// endedLease returns the lease whose keys are exactly those that some events delete, or 0.
func (t *target) endedLease(ctx context.Context, events []*mvccpb.Event, present map[string]presentKey) (int64, error) {
	lease := present[string(events[0].Kv.GetKey())].lease
	if lease == 0 || slices.ContainsFunc(events, func(e *mvccpb.Event) bool {
		return e.GetType() != mvccpb.Event_DELETE || present[string(e.Kv.GetKey())].lease != lease
	}) {
		return 0, nil
	}
	response := new(pb.LeaseTimeToLiveResponse)
	err := t.ask(ctx, pb.Lease_LeaseTimeToLive_FullMethodName, &pb.LeaseTimeToLiveRequest{ID: lease, Keys: true}, response)
	if len(response.GetKeys()) != len(events) {
		return 0, err
	}
	return lease, err
}

// transactionOf returns a transaction with the effect of some events. It deletes each run of neighbours as one range.
func (t *target) transactionOf(ctx context.Context, events []*mvccpb.Event, present map[string]presentKey) (*pb.TxnRequest, error) {
	txn := new(pb.TxnRequest)
	var run *pb.DeleteRangeRequest // of the event before
	for i, event := range events {
		key := event.Kv.GetKey()
		if event.GetType() == mvccpb.Event_PUT {
			put, err := t.putOf(ctx, event.Kv)
			if err != nil {
				return nil, err
			}
			run, txn.Success = nil, append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
			continue
		}
		if run == nil || present[string(key)].rank != present[string(events[i-1].Kv.GetKey())].rank+1 {
			run = &pb.DeleteRangeRequest{Key: key}
			txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: run}})
		}
		run.RangeEnd = after(key)
	}
	return txn, nil
}

// putOf returns the put of a key, without the value if Grove has that already.
func (t *target) putOf(ctx context.Context, kv *mvccpb.KeyValue) (*pb.PutRequest, error) {
	old := new(pb.RangeResponse)
	err := t.ask(ctx, pb.KV_Range_FullMethodName, &pb.RangeRequest{Key: kv.GetKey()}, old)
	if len(old.GetKvs()) == 1 && bytes.Equal(old.Kvs[0].GetValue(), kv.GetValue()) {
		return &pb.PutRequest{Key: kv.GetKey(), Lease: kv.GetLease(), IgnoreValue: true}, err
	}
	return &pb.PutRequest{Key: kv.GetKey(), Lease: kv.GetLease(), Value: kv.GetValue()}, err
}

// defaultRequestBytes is the default of both stores for the largest write.
const defaultRequestBytes = 1536 << 10

// warnOfSize tells the operator of the first key that a client could not write with Grove's default settings.
func (t *target) warnOfSize(kv *mvccpb.KeyValue) {
	if size := len(kv.GetKey()) + len(kv.GetValue()); size > defaultRequestBytes && !t.warned {
		t.warned = true
		t.progress.say(fmt.Sprintf("%.200q has %d bytes: see that Grove's etcd.max_request_bytes is as large as etcd's limit", kv.GetKey(), size))
	}
}

// explainSize adds the cause and the remedy to the error of a batch that was too large for Grove.
func explainSize(err error, batch []*mvccpb.Event) error {
	size := sizeOf(batch)
	if code := codeOf(err); size <= defaultRequestBytes || code != codes.ResourceExhausted && code != codes.InvalidArgument {
		return err
	}
	largest := slices.MaxFunc(batch, func(a, b *mvccpb.Event) int { return len(a.Kv.GetValue()) - len(b.Kv.GetValue()) })
	return fmt.Errorf("%w; revision %d has %d bytes, most of them in %.200q: raise etcd.max_request_bytes, to 10MiB at most, "+
		"or make the value smaller and pass --no-history", err, revisionOf(largest), size, largest.Kv.GetKey())
}
