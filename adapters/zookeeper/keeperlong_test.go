package zookeeper_test

import (
	"runtime"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
	"github.com/grove-coordination/grove/sdk/wire"
)

// ClickHouse inserts too many rows at once. It gets a result for each operation, and the server does not decode them.
func TestLongMultiOfClickHouseIsRefusedCheaply(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, address := keeperServer(t, core.Config{Audit: func(*core.Audited) {}})
		c := connected(t, address).asClickHouse()
		ops := append(slices.Repeat([]sdk.Op{tryRemove("/a", -1)}, 150_000),
			createIfMissing("/a", "data"), removeAll("/a", 9), sdk.Op{Kind: sdk.OpSetData, Path: "/a"},
			sdk.Op{Kind: sdk.OpCreateTTL, Path: "/a", Mode: sdk.ModeTTL, TTL: 1, ACL: sdk.OpenACL()},
			sdk.Op{Kind: sdk.OpCheckStat, Path: "/a", Stat: new(sdk.Stat)}, sdk.Op{Kind: sdk.OpCheck, Path: "/a"})
		frame, err := wire.AppendRequest(nil, 100, new(together(ops...)))
		if err != nil {
			t.Fatal(err)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		c.write(frame)
		h, body := c.answer()
		runtime.ReadMemStats(&after)
		if took := after.TotalAlloc - before.TotalAlloc; took > 20*uint64(len(frame)) {
			t.Errorf("a request of %d bytes has allocated %d", len(frame), took)
		}
		var m sdk.Message
		err = wire.DecodeReply(h, sdk.OpMulti, body, &m)
		results := m.Result.Multi
		if err != nil || len(results) != len(ops) {
			t.Fatalf("%d results for %d operations: %v, %v", len(results), len(ops), m.Code, err)
		}
		if first, last := results[0], results[len(ops)-1]; first.Code != sdk.CodeBadArguments || last.Code != sdk.CodeRuntimeInconsistency {
			t.Errorf("the results are %v, and in the end %v", first.Code, last.Code)
		}
		c.ends(sdk.OK, createIfMissing("/a", ""))
	})
}
