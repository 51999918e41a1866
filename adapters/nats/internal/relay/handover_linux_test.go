package relay

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// byteCounter counts what is written to it.
type byteCounter struct{ atomic.Int64 }

func (c *byteCounter) Write(p []byte) (int, error) {
	c.Add(int64(len(p)))
	return len(p), nil
}

// testRoute leads from a NATS server through an adapter and a relay to another member.
type testRoute struct {
	server, socket, member net.Conn
	relay                  *Relay
	copied                 byteCounter // by the adapter
	stop                   func()
	ended                  chan struct{}
}

// openRoute returns a route that the adapter hands over when it has copied some bytes.
func openRoute(t *testing.T, handoverAfter int64) *testRoute {
	t.Helper()
	relay, err := New()
	noError(t, err)
	link, member := net.Pipe()
	relay.Start(func(context.Context, string) (net.Conn, error) { return link, nil })
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	defer listener.Close()
	ctx, stop := context.WithCancel(t.Context())
	r := &testRoute{member: member, relay: relay, stop: stop, ended: make(chan struct{})}
	r.socket, err = net.Dial("tcp", listener.Addr().String())
	noError(t, err)
	r.server, err = listener.Accept()
	noError(t, err)
	t.Cleanup(func() { _, _ = relay.Close(), r.server.Close() })
	deadline := time.Now().Add(time.Minute)
	noError(t, errors.Join(r.server.SetDeadline(deadline), member.SetDeadline(deadline)))
	conn, err := Dial(ctx, relay.Setting(), "n2")
	noError(t, err)
	route := Route{
		Socket: r.socket, Relay: conn, FromSocket: io.TeeReader(r.socket, &r.copied), FromRelay: io.TeeReader(conn, &r.copied),
		MayHandOver: func() bool { return r.copied.Load() >= handoverAfter },
	}
	go func() { route.Run(ctx); close(r.ended) }()
	return r
}

// exchange sends random bytes in both directions at once, and checks what arrives.
func (r *testRoute) exchange(t *testing.T, size int) {
	t.Helper()
	var running sync.WaitGroup
	for from, to := range map[net.Conn]net.Conn{r.server: r.member, r.member: r.server} {
		sent, got := make([]byte, size), make([]byte, size)
		_, _ = rand.Read(sent)
		running.Go(func() {
			for chunk := range slices.Chunk(sent, 1000) {
				_, _ = from.Write(chunk) // the reader reports a failure
			}
		})
		running.Go(func() {
			if n, err := io.ReadFull(to, got); err != nil || !bytes.Equal(got, sent) {
				t.Errorf("the %d bytes that arrive differ from the %d that were sent: %v", n, size, err)
			}
		})
	}
	running.Wait()
}

func TestHandoverKeepsTheOrderAndSparesTheAdapter(t *testing.T) {
	for after := int64(0); after < 500_000; after += 100_000 {
		r := openRoute(t, after)
		r.exchange(t, 600_000)
		copied := r.copied.Load()
		if r.exchange(t, 100); copied < after || r.copied.Load() != copied {
			t.Fatalf("with a handover after %d bytes, the adapter has copied %d, and then %d", after, copied, r.copied.Load())
		}
	}
}

func TestEachPartyEndsARoute(t *testing.T) {
	for name, end := range map[string]func(*testRoute){
		"the server closes":       func(r *testRoute) { _ = r.server.Close() },
		"the member closes":       func(r *testRoute) { _ = r.member.Close() },
		"the relay stops":         func(r *testRoute) { _ = r.relay.Close() },
		"the adapter stops":       func(r *testRoute) { r.stop() },
		"the adapter disconnects": func(r *testRoute) { Disconnect(r.socket) },
	} {
		for when, after := range map[string]int64{" after the handover": 0, " before the handover": 1 << 20} {
			t.Run(name+when, func(t *testing.T) {
				r := openRoute(t, after)
				r.exchange(t, 100)
				end(r)
				for _, conn := range []net.Conn{r.server, r.member} {
					if n, err := conn.Read(make([]byte, 1)); n > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
						t.Fatalf("a connection is still open: %d bytes, %v", n, err)
					}
				}
				select {
				case <-r.ended:
				case <-time.After(time.Minute):
					t.Fatal("the adapter does not notice the end")
				}
			})
		}
	}
}
