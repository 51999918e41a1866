package plugin

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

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
