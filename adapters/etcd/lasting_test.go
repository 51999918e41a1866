package etcd_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// Further connections and tokens give a user no more watchers, and it gets their memory back when they end.
func TestWatchersCountAgainstTheirUser(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		s := shared{serve(t, node, smallBudget), node}
		one, second, third := s.neighbour(), s.neighbour(), s.neighbour()
		s.manage(access.Request{Do: access.AddSpace, Name: "etcd", Path: "/etcd"})
		ann, bob := s.user("ann", "/etcd", sdk.PermAll), s.user("bob", "/etcd", sdk.PermAll)
		watchUntilRefused := func(ctx context.Context, from *neighbour) (reason string) {
			stream := must(pb.NewWatchClient(from.conn).Watch(ctx))
			for create := (&pb.WatchCreateRequest{Key: fmt.Appendf(nil, "/%020000d", 0)}); reason == ""; {
				_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
				reason = must(stream.Recv()).CancelReason
			}
			return reason
		}
		isFull := func() bool {
			synctest.Wait()
			return slices.ContainsFunc(usage.FromMetrics(s.Metrics()), func(u usage.Use) bool {
				return u.Resource == usage.EtcdStreamBytes && u.User == "ann" && u.NearLimit()
			})
		}
		for i := range 10 {
			s.watchAs(bob, fmt.Sprintf("/%020000d", i))
		}
		first, stop := context.WithCancel(ann)
		watchUntilRefused(first, one)
		if reason := watchUntilRefused(ann, second); !strings.Contains(reason, "of one connection") {
			t.Errorf("with half of the memory free, the second connection is told: %s", reason)
		}
		if reason := watchUntilRefused(s.token("ann", nil), third); !strings.Contains(reason, "the user ann has") {
			t.Errorf("the third connection is told: %s", reason)
		}
		expect(t, "ann is reported", isFull(), true)
		s.watchAs(bob, "/a")
		stop()
		expect(t, "ann is reported after a stream has ended", isFull(), false)
		s.watchAs(ann, "/a")
	})
}

func TestATooLargeReplyNamesItsUser(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		s := shared{serve(t, node, smallBudget), node}
		keys := s.neighbour()
		s.manage(access.Request{Do: access.AddSpace, Name: "etcd", Path: "/etcd"})
		ann := s.user("ann", "/etcd", sdk.PermAll)
		must(keys.Put(ann, &pb.PutRequest{Key: []byte("/a"), Value: make([]byte, 512<<10)}))
		read := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte("/a")}}}
		_, err := keys.Txn(ann, &pb.TxnRequest{Success: slices.Repeat([]*pb.RequestOp{read}, 40)})
		if !strings.Contains(fmt.Sprint(err), "the limit is 16 MiB for a client of the user ann") {
			t.Error(err)
		}
	})
}
