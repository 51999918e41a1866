package mirror_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/mirror"
)

// countedConn counts the bytes that a client receives.
type countedConn struct {
	net.Conn
	received *atomic.Int64
}

func (c countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	return n, err
}

func TestClientTransfersOnlyChangedData(t *testing.T) {
	play(t, func(s *story) {
		large := strings.Repeat("x", 100<<10)
		s.put("/app/dir/large", large)
		s.do(sdk.Op{Kind: sdk.OpPut, Path: "/app/null"})
		s.put("/app/empty", "")
		s.put("/app/team", "")
		var received atomic.Int64
		config := s.addAnn()
		dial := config.Dial
		config.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dial(ctx, network, address)
			return countedConn{conn, &received}, err
		}
		latest := s.latest(mirror.Client(config), "/app")
		latest()
		for i, trouble := range []func(){
			func() {},
			func() { s.server.Break("site") },
			func() { s.manage(access.Request{Do: access.AddSpace, Name: "team", Path: "/app/team"}) },
			func() { s.server.Cut("site"); latest() }, // the session expires
		} {
			received.Store(0)
			trouble()
			s.put("/app/small", fmt.Sprint(i))
			s.server.Heal("site")
			nodes := latest().Nodes
			if string(nodes["/app/small"]) != fmt.Sprint(i) || string(nodes["/app/dir/large"]) != large {
				s.Errorf("step %d: the copy is %.8q", i, nodes)
			}
			if null, ok := nodes["/app/null"]; !ok || null != nil || nodes["/app/empty"] == nil {
				s.Errorf("step %d: null data is %#v, and empty data is %#v", i, null, nodes["/app/empty"])
			}
			if received.Load() >= int64(len(large)) {
				s.Errorf("step %d: the client has received %d bytes", i, received.Load())
			}
		}
	})
}

// As after a restore, the address leads to another cluster, where a node has other data of the same version and length.
func TestClientFollowsAReplacedCluster(t *testing.T) {
	play(t, func(s *story) {
		s.put("/app/a", "1")
		s.put("/app/b", "1")
		var server atomic.Pointer[clienttest.Server]
		server.Store(s.server)
		config := s.server.Config("site")
		config.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			return server.Load().Config("site").Dial(ctx, network, address)
		}
		s.keep(mirror.Client(config), "/app")
		s.expect(1, "/app= /app/a=1 /app/b=1")
		server.Store(clienttest.Start(s))
		s.writer = sdk.NewReopeningCaller(server.Load().Host(), sdk.Login{})
		defer s.writer.Close()
		s.put("/app/a", "2")
		s.server.Break("site")
		s.expect(2, "/app= /app/a=2")
	})
}
