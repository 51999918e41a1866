package etcd_test

import (
	"fmt"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// Clients of two frontends overwrite one key. Each reply must show the value that its own write has replaced.
func TestRepliesShowTheRevisionBeforeTheirWrite(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		frontends := []*frontend{serve(t, node, nil), serve(t, node, nil)}
		frontends[0].put("/k", "", 0)
		var clients sync.WaitGroup
		for i := range 8 {
			clients.Go(func() {
				for round := range 20 {
					value := fmt.Append(nil, i, round)
					put := must(frontends[i%2].Put(t.Context(), &pb.PutRequest{Key: []byte("/k"), Value: value, PrevKv: i < 4}))
					if i < 4 {
						expect(t, "the revision of the previous value", put.PrevKv.ModRevision, put.Header.Revision-1)
					}
					get := must(frontends[0].Range(t.Context(), &pb.RangeRequest{Key: []byte("/k"), Revision: put.Header.Revision}))
					expect(t, "the value at the revision of the reply", string(get.Kvs[0].Value), string(value))
				}
			})
		}
		clients.Wait()
	})
}

// Every write takes a zxid, also one that fails. So the zxids count the attempts.
func TestAConflictCostsNoSecondAttemptAndAReadNoWrite(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		f := serve(t, node, nil)
		f.put("/k", "", 0)
		before := must(node.Status(t.Context())).Zxid
		var clients sync.WaitGroup
		for range 8 {
			clients.Go(func() {
				for range 20 {
					seen := must(f.Range(t.Context(), &pb.RangeRequest{Key: []byte("/k")})).Kvs[0].ModRevision
					same := &pb.Compare{Key: []byte("/k"), Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: seen}}
					must(f.Txn(t.Context(), &pb.TxnRequest{Compare: []*pb.Compare{same}, Success: []*pb.RequestOp{putOp("/k", "")}}))
				}
			})
		}
		clients.Wait()
		const announcement = 1 // of the member, which may come late
		if taken := must(node.Status(t.Context())).Zxid - before; taken < 160 || taken > 160+announcement {
			t.Errorf("160 transactions have taken %d zxids", taken)
		}
	})
}
