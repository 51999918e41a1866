//go:build slow

package etcd_test

import (
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func TestARangeBelowVeryManyKeysCanBeDeleted(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		if testing.Short() {
			t.Skip("it writes 66,000 keys")
		}
		node := openNode(t)
		session := openSession(t, node)
		serve(t, node, nil).stop()
		for batch := range sdk.MaxTransactionNodes/1000 + 1 {
			multi := sdk.Op{Kind: sdk.OpMulti}
			for i := range 1000 {
				multi.Ops = append(multi.Ops, sdk.Op{Kind: sdk.OpPut, Path: fmt.Sprintf("/etcd/%d-%d", batch, i), Data: []byte{}})
			}
			must(session.Do(t.Context(), multi))
		}
		f := serve(t, node, nil)
		expect(t, "deleted keys", must(f.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte("/7-99"), RangeEnd: []byte("/7-9:")})).Deleted, 11)
		all, err := f.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: allKeys, RangeEnd: allKeys})
		expect(t, "the error", err, nil)
		expect(t, "all are deleted", all.GetDeleted(), int64(66_000-11))
	})
}
