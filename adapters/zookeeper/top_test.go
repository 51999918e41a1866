package zookeeper_test

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// TestTop: while somebody asks, requests are counted by client and by path. The paths of a multi count, too.
func TestTop(t *testing.T) {
	// On real time: on virtual time every latency is 0.
	host, _ := open(t, core.Config{})
	server := zookeeper.New(zookeeper.Config{Listener: simtest.Listen(t)})
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- server.Serve(ctx, host) }()
	defer func() { stop(); <-served }()
	var address string
	for address == "" {
		address, _ = server.Ready()
	}
	c := connected(t, address)
	c.must(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: "/a", ACL: sdk.OpenACL()})

	count := func(withPaths bool) zookeeper.Top {
		ctx, enough := context.WithCancel(t.Context())
		result := make(chan zookeeper.Top, 1)
		go func() { result <- zookeeper.AdminServer{Plain: server}.Top(ctx, time.Minute, withPaths) }()
		for range 20 {
			c.must(sdk.OK, sdk.Op{Kind: sdk.OpGetData, Path: "/a"})
			c.must(sdk.OK, sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{{Kind: sdk.OpSetData, Path: "/a", Data: make([]byte, 1000), Version: sdk.AnyVersion}}})
		}
		enough()
		return <-result
	}
	top := count(true)
	for len(top.Paths) == 0 || len(top.Clients) == 0 || top.Paths[0].Reads == 0 { // it began too late
		top = count(true)
	}
	if p := top.Paths[0]; p.Path != "/a" || p.Writes == 0 || p.Reads > 20 || p.Writes > 20 || len(top.Paths) != 1 {
		t.Errorf("paths: %+v", top.Paths)
	}
	client := top.Clients[0]
	if !strings.HasPrefix(client.Address, "127.0.0.1:") || client.Session != c.session.SessionID || client.Requests > 40 || client.Received < 1000 ||
		client.Sent == 0 || client.Latency <= 0 {
		t.Errorf("clients: %+v", top.Clients)
	}
	parts := client.ReadLatency*float64(client.Reads) + client.WriteLatency*float64(client.Writes)
	if client.Reads == 0 || client.Reads > 20 || client.Writes > 20 || client.ReadLatency <= 0 || client.WriteLatency <= 0 ||
		math.Abs(parts-client.Latency*float64(client.Reads+client.Writes)) > 0.01 {
		t.Errorf("the latencies of reads and writes do not add up: %+v", client)
	}
	if top := count(false); top.Paths != nil {
		t.Errorf("paths without permission: %+v", top.Paths)
	}
}
