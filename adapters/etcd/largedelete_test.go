package etcd_test

import (
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/sdk/simtest"
)

// A watcher gets all events of a large revision in their order: in one response if there is memory, and else in fragments.
func TestAWatcherGetsALargeRevision(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		const count = 9000
		node := openNode(t)
		roomy, tight := serve(t, node, nil), serve(t, node, map[string]any{"max_client_memory": 8 << 20})
		lease := roomy.grant()
		for i := 0; i < count; {
			var puts pb.TxnRequest
			for ; len(puts.Success) < 100; i++ {
				put := putOp(fmt.Sprintf("/k/%05d", i), "v")
				put.GetRequestPut().Lease, puts.Success = lease, append(puts.Success, put)
			}
			must(roomy.Txn(t.Context(), &puts))
		}
		streams := map[bool]watchStream{false: roomy.watch(0), true: tight.watch(0)}
		must(roomy.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: lease}))
		next := roomy.put("/next", "v", 0)
		for fragments, stream := range streams {
			events, responses := 0, 0
			for more := true; more; responses++ {
				response := must(stream.Recv())
				for _, e := range response.Events {
					if want := fmt.Sprintf("/k/%05d", events); string(e.PrevKv.GetKey()) != want {
						t.Fatalf("got %v, want the delete of %s", e, want)
					}
					events++
				}
				more = response.Fragment
			}
			expect(t, "events", events, count)
			expect(t, "fragments", responses > 1, fragments)
			expect(t, "later events", len(stream.until(next)), 1)
		}
	})
}
