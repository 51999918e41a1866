// Package port serves gRPC and HTTP/1 at one address, with or without TLS, as etcd does.
//
// Serve has a goroutine for each server, one that accepts, and one for each connection until its
// protocol is known. They all end before it returns.
package port

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
)

const (
	handshakeTimeout = 10 * time.Second
	acceptPause      = 50 * time.Millisecond // after a failed accept, as when the process has no file descriptor left
	http2Preface     = "PRI"                 // no method of HTTP/1 begins so
)

// Protocols lists what a TLS configuration must offer. Clients of the gateway that could use HTTP/2 get HTTP/1.1.
var Protocols = []string{"http/1.1", "h2"}

// Port has the servers of one address.
type Port struct {
	GRPC *grpc.Server
	HTTP http.Handler
	TLS  *tls.Config                  // nil for none
	Bad  func(from net.Addr, _ error) // is told of each TLS handshake that fails
	Log  *slog.Logger

	Subject func(raw []byte) string // names the subject of a client's certificate; nil ignores it

	Clients *client.Clients // admits each connection
}

// Serve accepts connections until ctx ends. It then closes the listener and all connections.
func (p Port) Serve(ctx context.Context, listener net.Listener) {
	var running, handlers sync.WaitGroup
	forGRPC, forHTTP := newQueue(listener.Addr()), newQueue(listener.Addr())
	requests, cancelRequests := context.WithCancel(context.WithoutCancel(ctx))
	web := &http.Server{
		Handler: p.HTTP, ReadHeaderTimeout: handshakeTimeout, BaseContext: func(net.Listener) context.Context { return requests },
		MaxHeaderBytes: client.MaxHeaders,
		ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
			return peer.NewContext(ctx, &peer.Peer{Addr: conn.RemoteAddr()})
		},
		ErrorLog: slog.NewLogLogger(p.Log.Handler(), slog.LevelDebug),
		ConnState: func(_ net.Conn, state http.ConnState) {
			switch state {
			case http.StateNew:
				handlers.Add(1)
			case http.StateClosed, http.StateHijacked:
				handlers.Done()
			}
		},
	}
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
	cancelRequests()                               // not earlier: a client that is told "canceled" does not try another member
	p.GRPC.Stop()
	running.Wait()
	handlers.Wait()
}

// dispatch hands a connection to the server of its protocol.
func (p Port) dispatch(ctx context.Context, raw net.Conn, forGRPC, forHTTP *queue) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	keep := context.AfterFunc(ctx, func() { _ = raw.Close() })
	conn, certificate := raw, client.Certificate{}
	if p.TLS != nil {
		secure := tls.Server(raw, p.TLS)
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
	in := bufio.NewReaderSize(conn, len(http2Preface))
	first, err := in.Peek(len(http2Preface))
	if err != nil || !keep() {
		return
	}
	to := forHTTP
	if string(first) == http2Preface {
		to = forGRPC
	}
	conn = p.Clients.Admit(peeked{conn, in}, certificate)
	select {
	case to.conns <- conn:
	case <-ctx.Done():
		_, _ = raw.Close(), conn.Close()
	}
}

// peeked is a connection whose first bytes are in a buffer. Longer reads pass the buffer by.
type peeked struct {
	net.Conn
	in *bufio.Reader
}

func (c peeked) Read(p []byte) (int, error) { return c.in.Read(p) }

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
