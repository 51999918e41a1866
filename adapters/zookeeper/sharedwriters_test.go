//go:build unix

package zookeeper_test

import (
	"bytes"
	"runtime"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// A hundred clients wait for an event and get it. The server needs one goroutine for each, and not two.
func TestQuietConnectionsShareWriters(t *testing.T) {
	address := serving(t, core.Config{}, zookeeper.Config{MaxPerAddress: -1})
	writer := connected(t, address)
	before, watchers := runtime.NumGoroutine(), make([]*client, 100)
	for i := range watchers {
		watchers[i] = connected(t, address)
		watchers[i].must(sdk.CodeNoNode, sdk.Op{Kind: sdk.OpExists, Path: "/a", Watch: true})
	}
	writer.create("/a", 0)
	for _, c := range watchers {
		if path := c.hear(); path != "/a" {
			t.Fatalf("an event for %q", path)
		}
	}
	if more := runtime.NumGoroutine() - before; more > len(watchers)*3/2 {
		t.Errorf("%d goroutines for %d connections", more, len(watchers))
	}
}

// More clients than there are shared writers ask for more data than their sockets hold, and do not read. Another client is
// served meanwhile. Then they read, and get every reply whole and in order.
func TestSlowClientsDoNotHoldUpSharedWriters(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	const reads = 7
	address := serving(t, core.Config{}, zookeeper.Config{})
	other, data, slow := connected(t, address), noise(1_000_000), make([]*client, 4)
	other.must(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: "/large", Data: data, ACL: sdk.OpenACL()})
	requests := []sdk.Op{{Kind: sdk.OpSync, Path: "/"}} // the reads wait behind it, so the reader does not answer them
	requests = append(requests, repeat(reads, sdk.Op{Kind: sdk.OpGetData, Path: "/large"})...)
	for i := range slow {
		slow[i] = connected(t, address)
		slow[i].write(frames(requests...))
		other.must(sdk.OK, sdk.Op{Kind: sdk.OpSync, Path: "/"})
	}
	for _, c := range slow {
		c.reply(1, sdk.OpSync)
		for i := range int32(reads) {
			if reply, _ := c.reply(2+i, sdk.OpGetData); !bytes.Equal(reply.Result.Data, data) {
				t.Fatalf("reply %d has other data", i)
			}
		}
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpSync, Path: "/"})
	}
}

// frames encodes requests with the xids 1, 2 and so on.
func frames(ops ...sdk.Op) (b []byte) {
	for i := range ops {
		b, _ = wire.AppendRequest(b, int32(i+1), &ops[i]) // fails only for unknown kinds
	}
	return b
}

// A client reads none of its events, until its socket is full and takes only a part of one. Then it gets all of them whole.
func TestEventsSurviveAFullSocket(t *testing.T) {
	const writes = 200
	address := serving(t, core.Config{}, zookeeper.Config{})
	writer, watcher := connected(t, address), connected(t, address)
	path := writer.create("/"+strings.Repeat("p", 50_000), 0)
	watcher.must(sdk.OK, sdk.Op{Kind: sdk.OpAddWatch, Type: sdk.WatchRecursive, Path: path})
	for range writes {
		writer.set(path, "")
	}
	for i := range writes {
		if watcher.hear() != path {
			t.Fatalf("event %d has another path", i)
		}
	}
}
