package zookeeper

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/accept"
	"github.com/grove-coordination/grove/adapters/zookeeper/internal/monitor"
	"github.com/grove-coordination/grove/adapters/zookeeper/internal/stats"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/linger"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// Waits between attempts to accept after one that failed, as when the process has no file descriptor left.
const (
	firstAcceptWait = 5 * time.Millisecond
	lastAcceptWait  = time.Second
)

var (
	_ sdk.Frontend = (*Server)(nil)
	_ sdk.Readier  = (*Server)(nil)
)

// Server is the ZooKeeper frontend. Make it with New.
type Server struct {
	cfg     Config
	log     *slog.Logger
	monitor *monitor.Monitor // answers four-letter words

	accounts   atomic.Pointer[accounts] // see SetUsers
	writers    sharedWriters
	closing    chan struct{} // see paceClose
	draining   atomic.Bool   // see drain
	readAhead  atomic.Int64  // bytes that all connections have read ahead
	complaints complaints
	stats      stats.Port

	mu        sync.Mutex     // guards all below
	where     string         // what it listens on; "" for not (any more)
	since     time.Time      // it listens
	conns     map[*conn]bool // that are open: false for one that only takes its time to close
	addresses map[string]int // connections of each
}

// New makes a Server; nothing listens before Serve.
func New(cfg Config) *Server {
	cfg = cfg.withDefaults()
	s := &Server{
		cfg: cfg, log: cfg.Logger.With("room", "adapters/zookeeper"),
		closing: make(chan struct{}, closeTogether),
	}
	s.monitor = newMonitor(s)
	s.SetUsers(cfg.Users, cfg.Kerberos)
	return s
}

// Name is "zookeeper".
func (s *Server) Name() string { return "zookeeper" }

// Ready implements sdk.Readier. Where is the host:port that clients connect to.
func (s *Server) Ready() (where string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.where == "" {
		return "", errors.New("zookeeper: not listening")
	}
	return s.where, nil
}

// Serve implements sdk.Frontend. It is called once.
func (s *Server) Serve(ctx context.Context, host sdk.Host) error {
	listener, err := s.listen(ctx)
	if err != nil {
		return fmt.Errorf("zookeeper: %w", err)
	}
	asked, cancel := context.WithCancel(ctx)
	ctx, end := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	s.writers.start(ctx, &running)
	running.Go(func() {
		if awaitStop(asked, host) {
			s.drain()
		}
		<-asked.Done()
		end()
		s.hangUp(listener)
	})
	err = s.accept(asked, accept.InGroups(listener), func(socket net.Conn) {
		running.Go(func() { s.serve(ctx, host, socket) })
	})
	cancel()
	running.Wait()
	return err
}

func (s *Server) listen(ctx context.Context) (net.Listener, error) {
	listener := s.cfg.Listener
	if listener == nil {
		var err error
		if listener, err = new(net.ListenConfig).Listen(ctx, "tcp", s.cfg.Listen); err != nil {
			return nil, err
		}
	}
	if s.cfg.TLS != nil {
		listener = tls.NewListener(linger.Listener(listener), s.cfg.TLS)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.where, s.since = listener.Addr().String(), time.Now()
	s.conns, s.addresses = make(map[*conn]bool), make(map[string]int)
	return listener, nil
}

// accept gives each connection to serve until ctx ends. What fails meanwhile is tried again: a lack of descriptors
// passes, and must not take the server down.
func (s *Server) accept(ctx context.Context, listener net.Listener, serve func(net.Conn)) error {
	wait := firstAcceptWait
	for {
		socket, err := listener.Accept()
		switch {
		case ctx.Err() != nil:
			if err == nil {
				socket.Close()
			}
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("zookeeper: accept: %w", err)
		case err != nil:
			s.log.Warn("cannot accept a connection", "error", err, "again", wait)
			sleep.For(ctx, wait)
			wait = min(2*wait, lastAcceptWait)
		default:
			wait = firstAcceptWait
			serve(socket)
		}
	}
}

// serve runs one connection to its end.
func (s *Server) serve(ctx context.Context, host sdk.Host, socket net.Conn) {
	defer socket.Close()
	c := newConn(s, socket)
	if err := s.enter(c); err != nil {
		s.tell(ctx, c, "connection refused", err)
		return
	}
	c.leave = sync.OnceFunc(func() { s.leave(c) })
	defer c.leave()
	s.tell(ctx, c, "connection closed", c.serve(ctx, host))
}

// Why a connection is not served.
var (
	errHungUp  = errors.New("the server is stopping")
	errTooMany = errors.New("too many connections")

	errTooManyInAll = fmt.Errorf("%w", errTooMany)
	errTooManyEach  = fmt.Errorf("%w", errTooMany)
)

// enter notes an open connection, or says why it is not wanted.
func (s *Server) enter(c *conn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch most, each := s.cfg.MaxConnections, s.cfg.MaxPerAddress; {
	case s.conns == nil, s.draining.Load():
		return errHungUp
	case most > 0 && len(s.conns) >= most:
		return fmt.Errorf("%w: %d in all", errTooManyInAll, most)
	case each > 0 && s.addresses[c.address] >= each:
		return fmt.Errorf("%w: %d from one address", errTooManyEach, each)
	}
	s.conns[c] = true
	s.addresses[c.address]++
	s.cfg.Metrics.Connections.Add(1)
	return nil
}

func (s *Server) leave(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.addresses[c.address]--; s.addresses[c.address] == 0 {
		delete(s.addresses, c.address)
	}
	delete(s.conns, c)
	s.stats.AddClosed(c.stats)
	s.cfg.Metrics.Connections.Add(-1)
}

// hangUp closes the listener, then every connection. Those are still open for a moment whose clients were told of events.
func (s *Server) hangUp(listener net.Listener) {
	listener.Close()
	s.mu.Lock()
	open := s.conns
	s.conns, s.where = nil, ""
	s.mu.Unlock()
	var closing sync.WaitGroup
	for c := range open {
		closing.Go(func() {
			if !c.part(stopTime) {
				c.socket.Close()
			}
		})
	}
	closing.Wait()
}

// Tens of thousands of clients can disconnect at once. The server keeps the number of goroutines that are ready
// to run small, because raft's heartbeats wait in the same queue.

// closeTogether is how many connections that have ended get their turn before all other goroutines that are ready.
const closeTogether = 16

// paceClose is called by the reader of a connection that has ended, before the work of closing it.
func (s *Server) paceClose() {
	s.closing <- struct{}{}
	runtime.Gosched()
	<-s.closing
}
