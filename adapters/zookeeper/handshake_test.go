package zookeeper_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// slowHost opens a session when it is told to, as a node does that waits for a leader.
type slowHost struct {
	*fakeHost
	asked chan context.Context
	opens chan struct{}
}

func (h slowHost) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	h.asked <- ctx
	select {
	case <-h.opens:
		return h.fakeHost.Open(ctx, login)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// watchedListener tells when the server reads from a connection again.
type watchedListener struct {
	net.Listener
	reads chan struct{}
}

func (l watchedListener) Accept() (net.Conn, error) {
	socket, err := l.Listener.Accept()
	return &watchedConn{Conn: socket, reads: l.reads}, err
}

type watchedConn struct {
	net.Conn
	reads chan struct{}
	count int
}

func (c *watchedConn) Read(p []byte) (int, error) {
	if c.count++; c.count == 2 { // the first one was for the handshake
		close(c.reads)
	}
	return c.Conn.Read(p)
}

// TestSlowOpening: what a client sends behind its handshake is answered, however late the session is opened.
func TestSlowOpening(t *testing.T) {
	for _, requests := range []int32{0, 3, 1000} {
		t.Run(fmt.Sprint(requests), func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				reads := make(chan struct{})
				host := slowHost{newFakeHost(), make(chan context.Context, 1), make(chan struct{})}
				address, _ := serve(t, host, zookeeper.Config{Listener: watchedListener{simtest.Listen(t), reads}})
				c := dial(t, address)
				c.write(wire.AppendConnectRequest(nil, &wire.ConnectRequest{}))
				<-host.asked
				for xid := range requests {
					c.ask(xid, sdk.Op{Kind: sdk.OpExists, Path: "/a"})
				}
				<-reads // the server reads ahead
				host.opens <- struct{}{}
				if _, err := c.frames.Next(); err != nil {
					t.Fatal(err)
				}
				for xid := range requests {
					c.expectAnswer(xid, sdk.CodeNoNode)
				}
				c.ask(requests, sdk.Op{Kind: sdk.OpExists, Path: "/a"})
				c.expectAnswer(requests, sdk.CodeNoNode)
			})
		})
	}
}

// TestSlowOpeningEnds: a client that has gone gets no session.
func TestSlowOpeningEnds(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host := slowHost{newFakeHost(), make(chan context.Context, 1), make(chan struct{})}
		address, _ := serve(t, host, zookeeper.Config{})
		c := dial(t, address)
		c.write(wire.AppendConnectRequest(nil, &wire.ConnectRequest{}))
		opening := <-host.asked
		c.socket.Close()
		<-opening.Done()
		if cause := opening.Err(); !errors.Is(cause, context.Canceled) {
			t.Errorf("ended by %v", cause)
		}
	})
}
