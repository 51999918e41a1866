package zookeeper_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// The requests and the replies are small on the wire, but not the results. So the server must reserve those.
func TestLargeResultsWaitForMemoryAndGiveItBack(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		cfg := patientCore
		cfg.ClientMemory = 16 << 20
		node, _ := open(t, cfg)
		address, _ := serve(t, node, zookeeper.Config{})
		c := patientClient(t, address)
		list := sdk.Op{Kind: sdk.OpGetChildren, Path: c.create("/a", sdk.ModePersistent)}
		for _, name := range "abcdefghijklmnopqrstuvwxyz" {
			c.create("/a/"+string(name), sdk.ModePersistent)
		}
		for range 3 {
			busy := node.Admit("other", "", nil)
			time.AfterFunc(time.Second, busy.Close)
			if err := busy.Hold().Set(t.Context(), sdk.ForWork, 8<<20); err != nil {
				t.Fatal(err)
			}
		}
		start := time.Now()
		c.must(sdk.OK, list)
		small := time.Since(start)
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpMultiRead, Ops: slices.Repeat([]sdk.Op{list}, 200)})
		if large := time.Since(start); small >= time.Second || large < time.Second {
			t.Errorf("one list has come after %v, and many after %v", small, large)
		}
		synctest.Wait()
		if uses := node.ClientBudget().Uses(); len(uses) > 0 {
			t.Errorf("the idle client holds %v", uses)
		}
	})
}

func TestASessionCountsAgainstItsUser(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node, _ := open(t, patientCore)
		session := sdk.NewReopeningCaller(node, sdk.Login{Identities: []sdk.Identity{{Scheme: "x509", ID: "CN=ann"}}, Timeout: time.Minute})
		defer session.Close()
		path := "/" + string(slices.Repeat([]byte("w"), 20<<10))
		_, err := session.Do(t.Context(), sdk.Op{Kind: sdk.OpAddWatch, Path: path, Type: sdk.WatchPersistent})
		if uses := node.ClientBudget().Uses(); err != nil || len(uses) == 0 || uses[0].User != "x509:CN=ann" {
			t.Errorf("the watch counts as %v: %v", uses, err)
		}
	})
}
