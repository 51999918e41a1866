package core

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"unsafe"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

// All readers get a large delete at the same moment, so their copies of its list add up.
func TestReaderCopiesALargeDeleteAtMostOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const nodes = 4000
		cfg := Config{ID: "n1", Feed: feed.Default()}
		cfg.Feed.Details = true
		n := openNode(t, cfg)
		withTeam(t, n)
		ann := loggedInWith(t, n, "ann:first")
		ops := []sdk.Op{create("/team/bulk", "")}
		for i := range nodes - 1 {
			ops = append(ops, create(fmt.Sprint("/team/bulk/", i), "data"))
		}
		before := ann.must(sdk.Op{Kind: sdk.OpMulti, Ops: ops}).Zxid
		ann.must(sdk.Op{Kind: sdk.OpDeleteTree, Path: "/team/bulk"})
		for pattern, want := range map[string]int{"/team/**": 1, "/other/**": 0} {
			reader, err := n.Follow(t.Context(), sdk.Following{From: before, Paths: []string{pattern}})
			must(t, err)
			synctest.Wait()
			var start, end runtime.MemStats
			got := make([]sdk.Transaction, 1)
			runtime.ReadMemStats(&start)
			_, err = reader.Next(t.Context(), got)
			runtime.ReadMemStats(&end)
			must(t, err, reader.Close())
			copies := int(end.TotalAlloc-start.TotalAlloc) / (nodes * int(unsafe.Sizeof(sdk.Change{})))
			if copies > want || len(got[0].Changes) != want*nodes {
				t.Errorf("a reader of %s makes %d copies, and gets %d changes", pattern, copies, len(got[0].Changes))
			}
			for _, c := range got[0].Changes {
				if !c.Private || !c.InSpace || c.Previous != nil {
					t.Fatalf("a reader without details gets %+v", c)
				}
			}
		}
	})
}
