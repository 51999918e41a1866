package port

import (
	"context"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"path"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
)

const (
	// streamWindow is the buffer for each direction of a request of HTTP/2, and for each direction of a relay's pipe.
	streamWindow = 64 << 10
	// maxStreams limits the open requests of HTTP/2 on one connection of the HTTP server.
	maxStreams = 250
)

// relay is a connection of the HTTP server. It passes requests of gRPC on to gRPC's server, because a proxy may mix them
// with JSON. That server's own ServeHTTP would buffer requests without a limit.
type relay struct {
	net.Conn
	grpc      *rpcServers
	transport http.Transport
	life      context.Context // ends the pipes
	end       context.CancelFunc
}

type relayKey struct{}

func newRelay(conn net.Conn, grpc *rpcServers) *relay {
	r := &relay{Conn: conn, grpc: grpc}
	r.life, r.end = context.WithCancel(context.Background())
	r.transport.DialContext, r.transport.DisableCompression, r.transport.MaxConnsPerHost = r.dial, true, 1
	r.transport.HTTP2 = &http.HTTP2Config{MaxReceiveBufferPerStream: streamWindow, StrictMaxConcurrentRequests: true}
	r.transport.Protocols = new(http.Protocols)
	r.transport.Protocols.SetUnencryptedHTTP2(true)
	return r
}

func (r *relay) Close() error {
	defer r.end()
	return r.Conn.Close()
}

// dial returns a pipe to gRPC's server, which sees the same client at its end.
func (r *relay) dial(context.Context, string, string) (net.Conn, error) {
	pipes := bufconn.Listen(streamWindow)
	go func() { // ends with the dial below, and when the server has the pipe
		if far, err := pipes.Accept(); err == nil {
			r.grpc.put(r.life, pipe{far, r.Conn})
		}
	}()
	near, err := pipes.Dial()
	if err == nil {
		context.AfterFunc(r.life, func() { _ = near.Close() })
	}
	return near, err
}

// pipe is a connection with the addresses of another.
type pipe struct {
	net.Conn
	outer net.Conn
}

func (p pipe) LocalAddr() net.Addr  { return p.outer.LocalAddr() }
func (p pipe) RemoteAddr() net.Addr { return p.outer.RemoteAddr() }

// ServeHTTP passes one request of gRPC on.
func (r *relay) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	_, call, err := client.Begin(request.Context(), path.Base(request.URL.Path))
	if err != nil {
		refuse(w, status.Convert(err))
		return
	}
	defer call.End()
	if err := call.Keep(2 * streamWindow); err != nil {
		refuse(w, status.Convert(err))
		return
	}
	inner := request.Clone(request.Context())
	inner.RequestURI, inner.URL.Scheme, inner.URL.Host = "", "http", "grpc"
	response, err := r.transport.RoundTrip(inner)
	if err != nil {
		refuse(w, status.New(codes.Unavailable, err.Error()))
		return
	}
	defer response.Body.Close()
	maps.Copy(w.Header(), response.Header)
	if w.WriteHeader(response.StatusCode); response.Header.Get("Grpc-Status") != "" {
		return // these headers must end the stream, so nothing may flush them
	}
	out := flushing{w, http.NewResponseController(w)}
	if err = out.control.Flush(); err == nil {
		_, err = io.Copy(out, response.Body)
	}
	if err != nil {
		response.Trailer = statusFields(status.New(codes.Unavailable, err.Error()))
	}
	for name, values := range response.Trailer {
		w.Header()[http.TrailerPrefix+name] = values
	}
}

// refuse ends a call that has no headers yet.
func refuse(w http.ResponseWriter, why *status.Status) {
	maps.Copy(w.Header(), statusFields(why))
	w.Header().Set("Content-Type", "application/grpc")
}

func statusFields(s *status.Status) http.Header {
	return http.Header{"Grpc-Status": {strconv.Itoa(int(s.Code()))}, "Grpc-Message": {url.PathEscape(s.Message())}}
}

// flushing sends each write at once.
type flushing struct {
	w       io.Writer
	control *http.ResponseController
}

func (f flushing) Write(p []byte) (int, error) {
	n, err := f.w.Write(p)
	if err != nil {
		return n, err
	}
	return n, f.control.Flush()
}
