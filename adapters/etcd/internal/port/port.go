// Package port serves gRPC and HTTP at one address, with or without TLS, as etcd does.
//
// gRPC has a server of its own, which is faster than that of net/http, so the port chooses a server for each connection:
//
//   - HTTP/1 goes to the HTTP server, and HTTP/2 without TLS to gRPC's.
//   - HTTP/2 with TLS goes to gRPC's server if the client has not offered HTTP/1.1 too, and begins with a request of gRPC.
//   - Other clients, such as proxies, may mix both. They go to the HTTP server, which relays their requests of gRPC.
//
// Serve has a goroutine for each server, one that accepts, and one for each connection until its protocol is known. They all
// end before it returns.
package port

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
)

const (
	handshakeTimeout = 10 * time.Second
	acceptPause      = 50 * time.Millisecond // after a failed accept, as when the process has no file descriptor left
)

// Protocols lists what a TLS configuration must offer, in the order of preference.
var Protocols = []string{"h2", "http/1.1"}

// Port has the servers of one address.
type Port struct {
	GRPC *grpc.Server
	HTTP http.Handler
	TLS  func() *tls.Config           // returns the configuration for the next handshake; nil for no TLS
	Bad  func(from net.Addr, _ error) // is told of each TLS handshake that fails
	Log  *slog.Logger

	Subject func(raw []byte) string // names the subject of a client's certificate; nil ignores it

	Clients *client.Clients // admits each connection
}

// Serve accepts connections until ctx ends. It then closes the listener and all connections.
func (p Port) Serve(ctx context.Context, listener net.Listener) {
	var running sync.WaitGroup
	forGRPC, forHTTP := newQueue(listener.Addr()), newQueue(listener.Addr())
	web := newWeb(p.HTTP, p.Log)
	running.Go(func() { _ = p.GRPC.Serve(forGRPC) }) // ends with Stop
	running.Go(func() { _ = web.Serve(forHTTP) })    // ends with Close
	running.Go(func() {
		for {
			conn, err := listener.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if err != nil {
				p.Log.Warn("cannot accept a connection", "error", err)
				<-time.After(acceptPause)
				continue
			}
			running.Go(func() { p.dispatch(ctx, conn, forGRPC, forHTTP) })
		}
	})
	<-ctx.Done()
	_ = errors.Join(listener.Close(), web.Close()) // nothing is lost
	web.cancel()                                   // not earlier: a client that is told "canceled" does not try another member
	p.GRPC.Stop()
	running.Wait()
	web.wait()
}

// dispatch hands a connection to the server of its protocol.
func (p Port) dispatch(ctx context.Context, raw net.Conn, forGRPC, forHTTP *queue) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	keep := context.AfterFunc(ctx, func() { _ = raw.Close() })
	conn, certificate := raw, client.Certificate{}
	mayMix := false
	if p.TLS != nil {
		secure := tls.Server(raw, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			mayMix = slices.Contains(hello.SupportedProtos, "http/1.1")
			return p.TLS(), nil
		}})
		if err := secure.Handshake(); err != nil {
			p.Bad(raw.RemoteAddr(), err)
			return
		}
		conn = secure
		if chains := secure.ConnectionState().VerifiedChains; len(chains) > 0 {
			if certificate.CommonName = chains[0][0].Subject.CommonName; p.Subject != nil {
				certificate.Subject = p.Subject(chains[0][0].RawSubject)
			}
		}
	}
	in := &opened{Conn: conn}
	onlyGRPC, err := in.isHTTP2()
	if onlyGRPC && p.TLS != nil {
		if onlyGRPC = false; !mayMix {
			onlyGRPC, err = in.beginsWithGRPC()
		}
	}
	if err != nil || !keep() {
		return
	}
	if conn = p.Clients.Admit(in, certificate); onlyGRPC {
		forGRPC.put(ctx, newLazyAcks(conn))
	} else {
		forHTTP.put(ctx, newRelay(conn, forGRPC))
	}
}

// queue is a net.Listener for connections that are accepted already.
type queue struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	close  func()
}

func newQueue(addr net.Addr) *queue {
	q := &queue{addr: addr, conns: make(chan net.Conn), closed: make(chan struct{})}
	q.close = sync.OnceFunc(func() { close(q.closed) })
	return q
}

// put hands a connection to the server, or closes it if ctx ends first.
func (q *queue) put(ctx context.Context, conn net.Conn) {
	select {
	case q.conns <- conn:
	case <-ctx.Done():
		_ = conn.Close()
	}
}

func (q *queue) Addr() net.Addr { return q.addr }

func (q *queue) Accept() (net.Conn, error) {
	select {
	case conn := <-q.conns:
		return conn, nil
	case <-q.closed:
		return nil, net.ErrClosed
	}
}

func (q *queue) Close() error {
	q.close()
	return nil
}
