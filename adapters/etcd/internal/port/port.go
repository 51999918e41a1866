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
	"github.com/grove-coordination/grove/adapters/internal/accept"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/linger"
)

const (
	handshakeTimeout = 10 * time.Second
	acceptPause      = 50 * time.Millisecond // after a failed accept, as when the process has no file descriptor left
	drainTime        = 2 * time.Second       // for each step of drain
)

// Protocols lists what a TLS configuration must offer, in the order of preference.
var Protocols = []string{"h2", "http/1.1"}

// Port has the servers of one address.
type Port struct {
	GRPC func(...grpc.ServerOption) *grpc.Server // returns a new server with further options
	HTTP http.Handler
	TLS  func(*tls.ClientHelloInfo) *tls.Config // returns the configuration for the next handshake; nil for no TLS
	Bad  func(from net.Addr, _ error)           // is told of each TLS handshake that fails
	Log  *slog.Logger

	Subject func(raw []byte) string // names the subject of a client's certificate; nil ignores it

	// These delay or refuse a connection of gRPC without TLS, and a handshake. Both may be nil.
	Admit    func(net.Conn) error
	AdmitTLS func(*tls.ClientHelloInfo) error

	Clients *client.Clients // admits each connection
	Outages *sdk.OutageSignal
}

// Serve accepts connections until the member stops, and then answers the requests that it has read. When ctx ends, it closes
// the listener and all connections at once.
func (p Port) Serve(ctx context.Context, listener net.Listener) {
	ctx, cancel := context.WithCancel(ctx)
	if p.TLS != nil {
		listener = linger.Listener(listener)
	}
	var running, accepting sync.WaitGroup
	forGRPC, forHTTP := &rpcServers{life: ctx, create: p.GRPC, addr: listener.Addr()}, newQueue(listener.Addr())
	forGRPC.renew(false)
	web := newWeb(p.HTTP, p.Log)
	running.Go(func() { _ = web.Serve(forHTTP) }) // ends with Close
	accepting.Go(func() {
		p.accept(accept.InGroups(listener), func(conn net.Conn) { accepting.Go(func() { p.dispatch(ctx, conn, forGRPC, forHTTP) }) })
	})
	p.followOutages(ctx, forGRPC, web)

	_ = listener.Close()         // nothing is lost
	drain := func(step func()) { // the goroutine ends with cancel at the latest
		limited, done := context.WithTimeout(ctx, drainTime)
		running.Go(func() {
			defer done()
			step()
		})
		<-limited.Done()
	}
	forGRPC.renew(true) // its clients leave now; the new server is for the last arrivals
	drain(accepting.Wait)
	drain(func() { _ = web.Shutdown(ctx) })
	forGRPC.replace(nil)
	drain(forGRPC.running.Wait)

	_ = web.Close()
	web.cancel() // not earlier: a client that is told "canceled" does not try another member
	cancel()
	running.Wait()
	web.wait()
}

// accept passes on connections until the listener is closed.
func (p Port) accept(listener net.Listener, take func(net.Conn)) {
	for {
		switch conn, err := listener.Accept(); {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			p.Log.Warn("cannot accept a connection", "error", err)
			<-time.After(acceptPause)
		default:
			take(conn)
		}
	}
}

// followOutages keeps no connection for long during an outage. It returns when the member stops or ctx ends.
func (p Port) followOutages(ctx context.Context, forGRPC *rpcServers, web *web) {
	for serving := true; ; {
		outage, err := p.Outages.Await(ctx, func(o sdk.Outage) bool { return o == sdk.OutageStopping || serving != (o == sdk.NoOutage) })
		if err != nil || outage == sdk.OutageStopping {
			return
		}
		serving = !serving
		forGRPC.renew(!serving)
		web.SetKeepAlivesEnabled(serving)
	}
}

// dispatch hands a connection to the server of its protocol.
func (p Port) dispatch(ctx context.Context, raw net.Conn, forGRPC *rpcServers, forHTTP *queue) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	keep := context.AfterFunc(ctx, func() { _ = raw.Close() })
	conn, certificate := raw, client.Certificate{}
	mayMix := false
	if p.TLS != nil {
		secure := tls.Server(raw, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			mayMix = slices.Contains(hello.SupportedProtos, "http/1.1")
			if p.AdmitTLS != nil {
				if err := p.AdmitTLS(hello); err != nil {
					return nil, err
				}
			}
			return p.TLS(hello), nil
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
	if err == nil && onlyGRPC && p.TLS == nil && p.Admit != nil { // probes use HTTP/1
		err = p.Admit(raw)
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

// put hands a connection to the server, or closes it if ctx or the server ends first.
func (q *queue) put(ctx context.Context, conn net.Conn) {
	select {
	case q.conns <- conn:
	case <-q.closed:
		_ = conn.Close()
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
