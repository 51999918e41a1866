package etcd_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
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

// crowdedHost reports 100,000 keys, and takes 8 s to write keys or to end a lease.
type crowdedHost struct{ *core.Node }

type crowdedSession struct{ sdk.Session }

func (h crowdedHost) KeyStatus(ctx context.Context, root sdk.KeyRoot) (sdk.KeyStatus, error) {
	status, err := h.Node.KeyStatus(ctx, root)
	status.Keys = 100_000
	return status, err
}

func (h crowdedHost) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	session, err := h.Node.Open(ctx, login)
	return crowdedSession{session}, err
}

func (s crowdedSession) Submit(ctx context.Context, cookie uint64, op *sdk.Op) error {
	if op.Kind == sdk.OpKeys || op.Kind == sdk.OpRevokeLease {
		select {
		case <-time.After(8 * time.Second):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return s.Session.Submit(ctx, cookie, op)
}

func TestOnlyADeleteOfManyKeysGetsMoreTime(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		f := serve(t, crowdedHost{openNode(t)}, nil)
		_, err := f.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: allKeys, RangeEnd: allKeys})
		expect(t, "the error of a range", err, nil)
		_, err = f.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: f.grant()})
		expect(t, "the error of a lease", err, nil)
		_, err = f.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte("one")})
		expect(t, "the error of one key", rpctypes.Error(err), rpctypes.ErrTimeout)
	})
}
