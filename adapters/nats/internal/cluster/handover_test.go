package cluster

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/relay"
)

// relayedRoute returns both ends of a route to the member b, through a real relay. Wrap may replace the adapter's socket.
func relayedRoute(t *testing.T, r *routes, wrap func(net.Conn) net.Conn) (server, member net.Conn) {
	t.Helper()
	via, err := relay.New()
	if err != nil {
		t.Fatal(err)
	}
	link, member := net.Pipe()
	via.Start(func(context.Context, string) (net.Conn, error) { return link, nil })
	t.Cleanup(func() { r.close(); _ = via.Close() })
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if server, err = net.Dial("tcp", listener.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	near, acceptErr := listener.Accept()
	far, err := relay.Dial(t.Context(), via.Setting(), "b")
	deadline := time.Now().Add(time.Minute)
	if err := errors.Join(acceptErr, err, server.SetDeadline(deadline), member.SetDeadline(deadline)); err != nil {
		t.Fatal(err)
	}
	r.running.Go(func() { r.splice(wrap(near), far, "b") })
	return server, member
}

func sendByte(t *testing.T, from, to net.Conn) {
	t.Helper()
	_, err := from.Write([]byte{1})
	if err == nil {
		_, err = io.ReadFull(to, make([]byte, 1))
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestFenceHoldsBeforeAndAfterAHandover(t *testing.T) {
	r := newRoutes("a", "", nil, slog.New(slog.DiscardHandler))
	var checks atomic.Int64
	r.checkLogins = func() { checks.Add(1) }
	r.awake.Store(true)
	server, member := relayedRoute(t, r, func(socket net.Conn) net.Conn { return socket })
	for range 3 {
		sendByte(t, server, member)
		if sendByte(t, member, server); checks.Load() != 1 {
			t.Fatalf("the server has read after %d checks", checks.Load())
		}
	}
	r.drop(func(string) bool { return true })
	_, _ = member.Write([]byte{1}) // the relay may have closed the link
	if n, err := server.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Fatalf("the server reads %d bytes from a dropped route: %v", n, err)
	}
}

// The founding must be able to pause the route later.
func TestAdapterKeepsTheRouteOfARestingServer(t *testing.T) {
	r := newRoutes("a", "", nil, slog.New(slog.DiscardHandler))
	var reads atomic.Int64
	server, member := relayedRoute(t, r, func(socket net.Conn) net.Conn { return &fenced{socket, func() { reads.Add(1) }} })
	for range 3 {
		sendByte(t, member, server)
		sendByte(t, server, member)
	}
	if reads.Load() != 3 {
		t.Fatalf("the adapter has read %d of 3 bytes", reads.Load())
	}
}
