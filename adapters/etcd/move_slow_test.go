//go:build slow

package etcd_test

import (
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// Each of the three revisions has more events than Grove receives in one request.
func TestACopyFollowsLargeRevisions(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		from, to := serve(t, openNode(t), nil), serve(t, openNode(t), nil)
		lease, prefix := from.grant(), "/"+strings.Repeat("long", 1000)+"/"
		from.putMany(prefix, 4400, lease)
		touch := new(pb.TxnRequest)
		for i := range 9 {
			put := &pb.PutRequest{Key: fmt.Append(nil, "/large/", i), IgnoreValue: true}
			from.put(string(put.Key), strings.Repeat("v", 1<<20), 0)
			touch.Success = append(touch.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
		}
		must(from.Txn(t.Context(), touch))
		must(from.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: lease}))
		last := from.deleteRange(prefix+"000001", prefix+"004398")
		expect(t, "the result", must(copyOnce(t, from.conn, to.conn)), etcd.Copied{Keys: 11, Revision: last})
	})
}
