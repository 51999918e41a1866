package port

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"sync"

	"google.golang.org/grpc/peer"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/internal/httplog"
)

// web is the HTTP server of a port. Each of its connections is a *relay.
type web struct {
	http.Server
	cancel  context.CancelFunc // ends the requests
	conns   sync.WaitGroup
	serving sync.RWMutex // each handler holds it for reading; with HTTP/2 a handler can outlive its connection
}

func newWeb(handler http.Handler, log *slog.Logger) *web {
	w := new(web)
	var requests context.Context
	requests, w.cancel = context.WithCancel(context.Background())
	w.ReadHeaderTimeout, w.MaxHeaderBytes = handshakeTimeout, client.MaxHeaders
	w.ErrorLog = httplog.New(log)
	w.Protocols = new(http.Protocols)
	w.Protocols.SetHTTP1(true)
	w.Protocols.SetUnencryptedHTTP2(true) // the port has done TLS
	w.HTTP2 = &http.HTTP2Config{
		MaxConcurrentStreams: maxStreams, MaxReadFrameSize: 16 << 10,
		MaxReceiveBufferPerStream: streamWindow, MaxReceiveBufferPerConnection: maxStreams * streamWindow,
	}
	w.BaseContext = func(net.Listener) context.Context { return requests }
	w.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return peer.NewContext(context.WithValue(ctx, relayKey{}, conn), &peer.Peer{Addr: conn.RemoteAddr(), LocalAddr: conn.LocalAddr()})
	}
	w.ConnState = func(_ net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			w.conns.Add(1)
		case http.StateClosed, http.StateHijacked:
			w.conns.Done()
		}
	}
	w.Handler = http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if !w.serving.TryRLock() {
			return // the connection is closed
		}
		defer w.serving.RUnlock()
		if r.ProtoMajor == 2 && isGRPC(r.Header.Get("Content-Type")) {
			r.Context().Value(relayKey{}).(*relay).ServeHTTP(out, r)
		} else {
			handler.ServeHTTP(out, r)
		}
	})
	return w
}

// wait returns when the connections and handlers of a closed server have ended. No handler runs afterwards.
func (w *web) wait() {
	w.conns.Wait()
	w.serving.Lock()
}
