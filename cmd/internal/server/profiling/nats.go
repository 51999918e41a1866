package profiling

import (
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/server/dialback"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/system/sleep"
)

// Variable names the server's port in the environment of the NATS process.
const Variable = "GROVE_NATS_PROFILING_PORT"

const (
	connectTimeout = 5 * time.Second // for a NATS process that is starting
	redialPause    = time.Second
)

// natsProxy returns a handler that passes requests to the NATS process, without their logins.
func natsProxy(port *dialback.Port) http.Handler {
	if port == nil {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			refuse(w, http.StatusNotFound, "this server has no NATS process: nats.enabled is false")
		})
	}
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host, r.Out.Header = "http", "nats", http.Header{}
		},
		Transport: &http.Transport{
			DialContext:           func(ctx context.Context, _, _ string) (net.Conn, error) { return connect(ctx, port) },
			DisableKeepAlives:     true,
			ResponseHeaderTimeout: maxSeconds*time.Second + sendTimeout,
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			refuse(w, http.StatusServiceUnavailable, "the NATS process does not answer: "+err.Error())
		},
		ErrorLog: log.New(io.Discard, "", 0), // the client notices an answer that breaks off
	}
}

// connect takes the waiting connection, and makes the NATS process accept it.
func connect(ctx context.Context, port *dialback.Port) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := port.Take(ctx)
	if err != nil {
		return nil, err
	}
	_, _ = conn.Write([]byte{0}) // if it fails, so does the request
	return conn, nil
}

// ServeNATS answers the server's requests in the NATS process, until ctx ends. setting is the value of [Variable], without
// which it returns at once.
func ServeNATS(ctx context.Context, setting string) {
	address, secret, named := strings.Cut(setting, " ")
	if !named {
		return
	}
	server := &http.Server{Handler: ownPages(natsPath), ReadHeaderTimeout: sendTimeout}
	defer server.Close()
	_ = server.Serve(&dialingListener{ctx, address, secret}) // it fails only when ctx ends
}

// dialingListener gets its connections by dialing the server, until ctx ends.
type dialingListener struct {
	ctx             context.Context
	address, secret string
}

// Accept implements net.Listener.
func (l *dialingListener) Accept() (net.Conn, error) {
	for l.ctx.Err() == nil {
		conn, err := l.offer()
		if err == nil {
			return conn, nil
		}
		sleep.For(l.ctx, redialPause)
	}
	return nil, net.ErrClosed
}

// offer opens a connection, and waits until the server takes it.
func (l *dialingListener) offer() (net.Conn, error) {
	conn, err := network.Dial(l.ctx, l.address, nil)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(l.ctx, func() { _ = conn.Close() })()
	_, _ = io.WriteString(conn, l.secret) // if it fails, so does the read
	_, err = io.ReadFull(conn, make([]byte, 1))
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

// Close implements net.Listener.
func (*dialingListener) Close() error { return nil }

// Addr implements net.Listener.
func (*dialingListener) Addr() net.Addr { return new(net.TCPAddr) }
