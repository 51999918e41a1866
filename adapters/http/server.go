package http

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/grove-coordination/grove/adapters/internal/accept"
	"github.com/grove-coordination/grove/adapters/internal/clientip"
	"github.com/grove-coordination/grove/adapters/internal/httplog"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/linger"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

var (
	_ sdk.Frontend = (*Server)(nil)
	_ sdk.Readier  = (*Server)(nil)
)

// Server is the HTTP frontend. Make it with New.
type Server struct {
	cfg Config
	log *slog.Logger

	router atomic.Pointer[router] // nil before Serve

	mu    sync.Mutex // guards where
	where string     // what it listens on; "" for not (any more)
}

// New makes a Server; it takes no connections before Serve.
func New(cfg Config) *Server {
	cfg = cfg.withDefaults()
	return &Server{cfg: cfg, log: cfg.Logger.With("room", "adapters/http")}
}

// frontend is the name of this frontend.
const frontend = "http"

// Name is "http".
func (s *Server) Name() string { return frontend }

// Ready implements sdk.Readier. Where is a URL.
func (s *Server) Ready() (where string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.where == "" {
		return "", errors.New("http: not listening")
	}
	return s.where, nil
}

func (s *Server) listens(where string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.where = where
}

// Serve implements sdk.Frontend. It is called once.
func (s *Server) Serve(ctx context.Context, host sdk.Host) error {
	stopping, stop := context.WithCancel(ctx)
	var following sync.WaitGroup
	defer following.Wait()
	defer stop()
	outages := new(sdk.OutageSignal)
	following.Go(func() { outages.Follow(stopping, host) })
	serving, end := context.WithCancel(context.WithoutCancel(ctx)) // the requests that wait for locks need sessions to leave
	defer end()
	router := newRouter(&s.cfg, s.log, host, serving, outages)
	s.router.Store(router)
	server := &http.Server{
		Handler:           router,
		TLSConfig:         s.cfg.TLS,
		ConnState:         s.changeState,
		ConnContext:       withConnection,
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      answerTimeout + writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    headerLimit,
		ErrorLog:          httplog.New(s.log),

		// The budget does not see these buffers, so they are small.
		HTTP2: &http.HTTP2Config{MaxReadFrameSize: 16 << 10, MaxReceiveBufferPerConnection: 256 << 10, WriteByteTimeout: writeTimeout},
	}
	ended := make(chan struct{})
	leave := context.AfterFunc(ctx, func() {
		defer close(ended)
		s.end(server)
	})
	port := s.cfg.Listener
	if s.cfg.TLS != nil {
		port = linger.Listener(port)
	}
	err := s.run(server, listener{accept.InGroups(port), host})
	if leave() { // nobody asked for the end
		err = errors.Join(fmt.Errorf("http: %w", err), server.Close())
	} else {
		<-ended
		err = nil
	}
	stop()
	end()
	router.close()
	return err
}

// run takes connections until the server is closed.
func (s *Server) run(server *http.Server, l net.Listener) error {
	defer s.listens("")
	address := s.cfg.Listener.Addr().String()
	if s.cfg.TLS == nil {
		s.listens("http://" + address)
		return server.Serve(l)
	}
	s.listens("https://" + address)
	return server.ServeTLS(l, "", "")
}

// end lets answers under way finish, but not for ever.
func (s *Server) end(server *http.Server) {
	ctx, cancel := context.WithTimeout(context.Background(), endTimeout)
	defer cancel()
	if err := server.Shutdown(ctx); err != nil {
		s.log.Warn("the HTTP port closes before all answers are sent", "error", err, "close", server.Close())
	}
}

// name is the host in the Host header, without the port.
func name(host string) string {
	if h, _, err := net.SplitHostPort(host); err == nil {
		return h
	}
	return host
}

// changeState passes a new state on to a connection. It tells Config.Logins about one that has ended because of the client's
// certificate.
func (s *Server) changeState(conn net.Conn, state http.ConnState) {
	if secure, ok := conn.(*tls.Conn); ok {
		if conn = secure.NetConn(); state == http.StateClosed { // Handshake returns the past result
			sdk.ReportCertificate(s.cfg.Logins, frontend, clientip.Of(conn.RemoteAddr().String()), secure.Handshake())
		}
	}
	conn.(*connection).changeState(state)
}

var _ sdk.Meter = (*Server)(nil)

// Metrics implements sdk.Meter. It returns what each user has at this port.
func (s *Server) Metrics() []sdk.Metric {
	h := s.router.Load()
	if h == nil {
		return nil
	}
	return usage.Metrics(slices.Concat(
		h.places[streaming].Report().Uses(usage.HTTPWatches),
		h.places[waiting].Report().Uses(usage.HTTPLockWaits),
		h.places[plain].Report().Uses(usage.HTTPRequests),
		h.callers[plain].table.Report().Uses(usage.HTTPLogins),
	))
}
