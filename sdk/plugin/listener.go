package plugin

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/linger"
)

// A Listener accepts the TCP connections of a frontend. A frontend that embeds it is an [sdk.Readier]. The zero value is
// ready for use.
type Listener struct {
	where atomic.Pointer[string] // nil while it does not listen
}

// Ready implements sdk.Readier.
func (l *Listener) Ready() (where string, err error) {
	if where := l.where.Load(); where != nil {
		return *where, nil
	}
	return "", errors.New("the frontend does not listen")
}

// OpenPort returns the frontend's listener. Until the caller closes it, Ready reports the address as scheme://host:port.
//
// If the frontend's entry has the key listen, OpenPort ignores address and returns the member's socket, which stays open
// across restarts of the frontend. A process can open that socket once. If the entry also has the key tls, the connections
// use TLS with the member's certificate, protocols are offered by ALPN, and the scheme gets the suffix "s".
//
// Otherwise OpenPort listens on address, without TLS.
func (l *Listener) OpenPort(scheme, address string, protocols ...string) (net.Listener, error) {
	var listener net.Listener
	var err error
	if hostPort != nil {
		listener, err = hostPort.take(protocols)
		if hostPort.signer != nil {
			scheme += "s"
		}
	} else if listener, err = net.Listen("tcp", address); err != nil {
		err = fmt.Errorf("%w; give the frontend a free address as HOST:PORT", err)
	}
	if err != nil {
		return nil, err
	}
	l.where.Store(new(scheme + "://" + listener.Addr().String()))
	return &openPort{Listener: listener, close: sync.OnceValue(func() error {
		l.where.Store(nil)
		return listener.Close()
	})}, nil
}

type openPort struct {
	net.Listener
	close func() error
}

// Close implements net.Listener. A second call waits until the port is closed.
func (p *openPort) Close() error { return p.close() }

// ListenAndServe calls handle in a new goroutine for each connection to the listener from [Listener.OpenPort]. It closes a
// connection when handle returns, and all of them when ctx ends. It returns after the last handler, with nil if ctx has
// ended.
func (l *Listener) ListenAndServe(ctx context.Context, scheme, address string, handle func(context.Context, net.Conn)) error {
	listener, err := l.OpenPort(scheme, address)
	if err != nil {
		return err
	}
	var handlers sync.WaitGroup
	defer handlers.Wait()
	serving, stop := context.WithCancel(ctx)
	defer stop()
	defer listener.Close()
	context.AfterFunc(serving, func() { _ = listener.Close() })
	for {
		conn, err := listener.Accept()
		if err != nil && ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		handlers.Go(func() {
			defer conn.Close()
			defer context.AfterFunc(serving, func() { _ = conn.Close() })()
			handle(serving, conn)
		})
	}
}

const (
	httpDrainTime = 2 * time.Second        // for the requests in flight when a frontend stops
	httpIdleTime  = 200 * time.Millisecond // for a last request on an idle connection
	httpDrainStep = 5 * time.Millisecond
)

// ListenAndServeHTTP runs server on the listener from [Listener.OpenPort]. When ctx ends, it stops accepting connections,
// waits up to 2 seconds for the requests in flight, closes the server and returns nil. The end of ctx does not cancel a
// request, so a long poll should watch ctx and answer early. The server needs a Handler, must have no TLSConfig, and
// cannot be used again.
func (l *Listener) ListenAndServeHTTP(ctx context.Context, address string, server *http.Server) error {
	if server.Handler == nil || server.TLSConfig != nil {
		return errors.New("the HTTP server needs a Handler and no TLSConfig; for TLS, set tls in the frontend's entry")
	}
	listener, err := l.OpenPort("http", address, "http/1.1")
	if err != nil {
		return err
	}
	return serveHTTP(ctx, listener, server)
}

// serveHTTP does not use http.Server.Shutdown, which drops the request of a connection that was accepted a moment earlier.
func serveHTTP(ctx context.Context, listener net.Listener, server *http.Server) error {
	defer server.Close()
	handler, open := server.Handler, countConnections(server)
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if ctx.Err() != nil {
			w.Header().Set("Connection", "close")
		}
		handler.ServeHTTP(w, r)
	})
	defer context.AfterFunc(ctx, func() { _ = listener.Close() })()
	if err := server.Serve(listener); ctx.Err() == nil {
		return err
	}
	tick := time.NewTicker(httpDrainStep)
	defer tick.Stop()
	for began := time.Now(); open.Load() > 0 && time.Since(began) < httpDrainTime; <-tick.C {
		if time.Since(began) >= httpIdleTime {
			server.SetKeepAlivesEnabled(false) // closes the idle connections
		}
	}
	return nil
}

// countConnections returns a counter of the server's open connections.
func countConnections(server *http.Server) *atomic.Int64 {
	open, next := new(atomic.Int64), server.ConnState
	server.ConnState = func(conn net.Conn, state http.ConnState) {
		if next != nil {
			next(conn, state)
		}
		switch state {
		case http.StateNew:
			open.Add(1)
		case http.StateClosed, http.StateHijacked:
			open.Add(-1)
		}
	}
	return open
}

// The host names inherited sockets in these environment variables. A port with TLS has a separate variable, so that a
// program without support for TLS cannot serve that port in plain text.
const (
	portVariable    = "GROVE_PLUGIN_LISTENER"
	tlsPortVariable = "GROVE_PLUGIN_TLS_LISTENER"
	signerVariable  = "GROVE_PLUGIN_SIGNER"
)

// offerPort lets cmd inherit the listening socket of command, if there is any. The caller calls release after the process
// has ended.
func offerPort(cmd *exec.Cmd, command Command) (release func(), err error) {
	if command.Socket == nil {
		return func() {}, nil
	}
	socket, err := command.Socket()
	if err != nil {
		return nil, err
	}
	if command.Certificate == nil {
		return func() {}, passSocket(cmd, portVariable, socket)
	}
	if err := passSocket(cmd, tlsPortVariable, socket); err != nil {
		return nil, err
	}
	ours, theirs, err := offerSocket(cmd, signerVariable)
	if err != nil {
		return nil, err
	}
	go serveSigner(ours, command.Certificate, cmp.Or(command.Log, slog.Default())) // release ends it
	return func() { _, _ = ours.Close(), theirs.Close() }, nil
}

// An inheritedPort is the listening socket that the host holds for this process.
type inheritedPort struct {
	listener net.Listener
	signer   *signerClient // nil without TLS
	err      error         // why the port cannot be used
	taken    atomic.Bool
}

// hostPort is nil if the host has passed no listening socket. Serve sets it before the frontend runs.
var hostPort *inheritedPort

// inheritPort returns the port that the environment names, or nil. Child processes do not inherit the port afterwards.
func inheritPort() *inheritedPort {
	secure := os.Getenv(tlsPortVariable)
	offer := cmp.Or(secure, os.Getenv(portVariable))
	if offer == "" {
		return nil
	}
	file, signer := inheritedFile(offer), inheritedSocket(os.Getenv(signerVariable))
	if file == nil || secure != "" && signer == nil {
		return &inheritedPort{err: errors.New("the member's socket is closed: a wrapper script must leave file descriptors 3 to 5 open")}
	}
	defer file.Close()
	port := new(inheritedPort)
	port.listener, port.err = net.FileListener(file)
	if secure != "" {
		port.signer = newSignerClient(signer)
	}
	return port
}

// take returns the listener to the first caller. protocols are for ALPN.
func (p *inheritedPort) take(protocols []string) (net.Listener, error) {
	switch {
	case p.err != nil:
		return nil, p.err
	case p.taken.Swap(true):
		return nil, fmt.Errorf("the frontend has already opened %s: use net.Listen for another port", p.listener.Addr())
	case p.signer == nil:
		return p.listener, nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: protocols, GetCertificate: p.signer.certificate}
	return tls.NewListener(linger.Listener(p.listener), config), nil
}
