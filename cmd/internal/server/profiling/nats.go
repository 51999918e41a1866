package profiling

import (
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"time"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
)

// Variable names the server's relay in the environment of the NATS process.
const Variable = "GROVE_NATS_PROFILING_PORT"

const connectTimeout = 5 * time.Second // for a NATS process that is starting

// natsProxy returns a handler that passes requests to the NATS process, without their logins.
func natsProxy(relay *nats.Relay) http.Handler {
	if relay == nil {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			refuse(w, http.StatusNotFound, "this server has no NATS process: nats.enabled is false, or a Go program embeds the server")
		})
	}
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host, r.Out.Header = "http", "nats", http.Header{}
		},
		Transport: &http.Transport{
			DialContext:           func(ctx context.Context, _, _ string) (net.Conn, error) { return connect(ctx, relay) },
			DisableKeepAlives:     true,
			ResponseHeaderTimeout: maxSeconds*time.Second + sendTimeout,
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			refuse(w, http.StatusServiceUnavailable, "the NATS process does not answer: "+err.Error())
		},
		ErrorLog: log.New(io.Discard, "", 0), // the client notices an answer that breaks off
	}
}

// connect waits for a connection to the NATS process.
func connect(ctx context.Context, relay *nats.Relay) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	return relay.DialProfiles(ctx)
}

// ServeNATS answers the server's requests in the NATS process, until ctx ends. setting is the value of [Variable], without
// which it returns at once.
func ServeNATS(ctx context.Context, setting string) {
	if setting == "" {
		return
	}
	server := &http.Server{Handler: ownPages(natsPath), ReadHeaderTimeout: sendTimeout}
	defer server.Close()
	_ = server.Serve(&dialingListener{ctx, setting}) // it fails only when ctx ends
}

// dialingListener gets its connections by dialing the server, until ctx ends.
type dialingListener struct {
	ctx     context.Context
	setting string
}

// Accept implements net.Listener.
func (l *dialingListener) Accept() (net.Conn, error) {
	dial := func(ctx context.Context, address string) (net.Conn, error) { return network.Dial(ctx, address, nil) }
	conn, err := nats.AcceptProfiles(l.ctx, dial, l.setting)
	if err != nil {
		return nil, net.ErrClosed
	}
	return conn, nil
}

// Close implements net.Listener.
func (*dialingListener) Close() error { return nil }

// Addr implements net.Listener.
func (*dialingListener) Addr() net.Addr { return new(net.TCPAddr) }
