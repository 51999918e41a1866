package zookeeper_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// Clients stall in long requests, or do not read long replies, until the memory for clients is used up. Another client's
// small requests do not wait. Its large ones pass when the server has disconnected some of the others.
func TestCarelessClientsHarmNoOther(t *testing.T) {
	read := sdk.Op{Kind: sdk.OpGetData, Path: "/large"}
	for name, test := range map[string]struct {
		reason  string
		use     sdk.MemoryUse
		misstep func(*client)
	}{
		"a write":      {"stalled", sdk.ForRequest, func(c *client) { c.write(append(frameStart(1e6, sdk.OpSetData), make([]byte, 9e5)...)) }},
		"many watches": {"stalled", sdk.ForRequest, func(c *client) { c.write(append(frameStart(4e6, sdk.OpSetWatches), make([]byte, 3e6)...)) }},
		"a reply":      {"unread", sdk.ForReply, func(c *client) { c.ask(1, sdk.Op{Kind: sdk.OpMultiRead, Ops: slices.Repeat([]sdk.Op{read}, 3)}) }},
	} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				cfg := patientCore
				cfg.ClientMemory = 16 << 20
				node, _ := open(t, cfg)
				address, _ := serve(t, node, zookeeper.Config{})
				good := patientClient(t, address)
				write := sdk.Op{Kind: sdk.OpSetData, Path: good.create("/large", sdk.ModePersistent), Data: make([]byte, 1e6), Version: sdk.AnyVersion}
				good.must(sdk.OK, write)
				for range 30 {
					go test.misstep(patientClient(t, address))
					synctest.Wait()
				}
				if held := node.GateStats().Memory[test.use] >> 20; held < 15 || held > 20 {
					t.Errorf("the server holds %d MiB", held)
				}
				start := time.Now()
				if good.create("/small", sdk.ModeEphemeral); time.Since(start) > 10*time.Millisecond {
					t.Errorf("a small write has taken %v", time.Since(start))
				}
				good.must(sdk.OK, write)
				if got := good.must(sdk.OK, read); len(got.Result.Data) != 1e6 || time.Since(start) > 4*time.Second {
					t.Errorf("read %d bytes after %v", len(got.Result.Data), time.Since(start))
				}
				if limited := node.GateStats().Frontends["zookeeper"].Limited; limited[test.reason] == 0 {
					t.Errorf("counted %v", limited)
				}
			})
		})
	}
}

// A client that has sent and read large messages holds nothing afterwards, so it is never taken for one that stalls.
func TestIdleClientHoldsNoMemory(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node, _ := open(t, core.Config{MaxData: 1e6})
		address, _ := serve(t, node, zookeeper.Config{FrameLimit: 1e6})
		c := connected(t, address)
		write := sdk.Op{Kind: sdk.OpSetData, Path: c.create("/a", sdk.ModePersistent), Data: make([]byte, 9e5), Version: sdk.AnyVersion}
		check := sdk.Op{Kind: sdk.OpCheck, Path: "/a", Version: sdk.AnyVersion}
		for i, op := range []sdk.Op{
			write, {Kind: sdk.OpGetData, Path: "/a"}, {Kind: sdk.OpMulti, Ops: slices.Repeat([]sdk.Op{check}, 1000)},
			{Kind: sdk.OpSetData, Path: "/a", Data: make([]byte, 15e5)},
		} {
			c.do(int32(i+1), op)
			synctest.Wait()
			for use, bytes := range node.GateStats().Memory {
				if bytes != 0 {
					t.Errorf("after request %d the server holds %d bytes for %v", i, bytes, use)
				}
			}
		}
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpGetData, Path: sdk.RefusalPath})
	})
}

// A client with a short timeout has to wait long for memory, because very many clients have stalled before it came. The
// server cannot read its pings meanwhile, and keeps its session.
func TestWaitForMemoryCostsNoLock(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node, _ := open(t, core.Config{ClientMemory: 16 << 20, MaxTimeout: 4 * time.Second})
		address, _ := serve(t, node, zookeeper.Config{})
		for range 3 {
			busy := node.Admit("other", "", nil)
			t.Cleanup(busy.Close)
			if err := busy.Hold().Set(t.Context(), sdk.ForWork, 8<<20); err != nil {
				t.Fatal(err)
			}
		}
		c := patientClient(t, address)
		c.create("/lock", sdk.ModeEphemeral)
		go c.write(append(frameStart(5e5, sdk.OpSetData), make([]byte, 4e5)...))
		<-time.After(7 * time.Second)
		connected(t, address).must(sdk.OK, sdk.Op{Kind: sdk.OpExists, Path: "/lock"})
		c.expectClosed()
	})
}

// Replies of moderate size count too, after the connection has taken them from its session.
func TestUnreadSmallRepliesCount(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node, _ := open(t, patientCore)
		address, _ := serve(t, node, zookeeper.Config{})
		c := patientClient(t, address)
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpSetData, Path: c.create("/a", sdk.ModePersistent), Data: make([]byte, 6e4), Version: sdk.AnyVersion})
		read, err := wire.AppendRequest(nil, 1, &sdk.Op{Kind: sdk.OpGetData, Path: "/a"})
		if err != nil {
			t.Fatal(err)
		}
		c.write(slices.Repeat(read, 60))
		synctest.Wait()
		if held := node.GateStats().Memory[sdk.ForReply]; held == 0 {
			t.Error("the replies do not count")
		}
	})
}

// One reply that is just within the limit of a client may take its time while the server has memory left.
func TestOneLargeReplyMayBeReadLate(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		cfg := patientCore
		cfg.ClientMemory = 16 << 20
		node, _ := open(t, cfg)
		address, _ := serve(t, node, zookeeper.Config{})
		c := patientClient(t, address)
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpSetData, Path: c.create("/a", sdk.ModePersistent), Data: make([]byte, 930_000), Version: sdk.AnyVersion})
		c.ask(1, sdk.Op{Kind: sdk.OpMultiRead, Ops: slices.Repeat([]sdk.Op{{Kind: sdk.OpGetData, Path: "/a"}}, 9)})
		<-time.After(3 * time.Second)
		if held := node.GateStats().Memory[sdk.ForReply]; held>>20 != 7 {
			t.Errorf("the server holds %d bytes, and has counted %v", held, node.GateStats().Frontends["zookeeper"].Limited)
		}
	})
}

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
