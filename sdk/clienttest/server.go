package clienttest

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/simnet"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

const (
	peerHost   = "peer"
	serverHost = "server"
	startTime  = 30 * time.Second
	segment    = 1 << 20
)

// Server is one Grove server without other members. Its clients are on hosts that have names.
type Server struct {
	network *simnet.Network
	node    *core.Node
	clients *listener
	stop    context.CancelFunc
	served  chan error // the result of the frontend
	dir     string
	secured bool

	mu    sync.Mutex // guards hosts
	hosts map[string]*host
}

// Start starts a server that ends with the test. The test closes its clients before.
func Start(t testing.TB) *Server {
	t.Helper()
	return start(t, false, nil)
}

// StartSecured works like Start. The server refuses clients that have not logged in; see [Server.Manage].
func StartSecured(t testing.TB) *Server {
	t.Helper()
	return start(t, true, nil)
}

func start(t testing.TB, secured bool, backup *disk.Backup) *Server {
	t.Helper()
	s, err := open(secured, backup)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// Open starts a server. The caller closes it.
func Open() (*Server, error) { return open(false, nil) }

// open starts a server with the data of a backup, or with nil an empty server.
func open(secured bool, backup *disk.Backup) (*Server, error) {
	dir, err := os.MkdirTemp(memoryFolder(), "grove-clienttest-")
	if err != nil {
		return nil, err
	}
	s := &Server{network: simnet.New(1), dir: dir, secured: secured, served: make(chan error, 1), hosts: map[string]*host{}}
	config := core.Config{
		ID: "n1", Dir: dir, PeerListener: s.network.Listen(peerHost), SegmentSize: segment, MinFree: 1, Logger: slog.New(slog.DiscardHandler),
		MinTimeout: time.Second, Tick: 100 * time.Millisecond, Sweep: time.Second, LoginRequired: secured,
	}
	if backup != nil {
		err = disk.Create(dir, []cluster.Member{{ID: config.ID, Addr: config.PeerListener.Addr().String()}}, *backup)
	}
	if err == nil {
		s.node, err = core.Open(config)
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.clients = &listener{Listener: s.network.Listen(serverHost)}
	frontend := zookeeper.New(zookeeper.Config{Listener: s.clients, Logger: slog.New(slog.DiscardHandler)})
	go func() { s.served <- frontend.Serve(ctx, s.node) }()
	if err := s.await(ctx); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// memoryFolder is where Linux keeps files in memory, or "" for the usual folder of temporary files.
func memoryFolder() string {
	const folder = "/dev/shm"
	if _, err := os.Stat(folder); err != nil {
		return ""
	}
	return folder
}

// await waits until the server has elected itself and has the newest feature level.
func (s *Server) await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for {
		status, err := s.node.Status(ctx)
		if err != nil || status.Serving && s.node.FeatureLevels(ctx).Cluster == core.FeatureLevel {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Close stops the server and deletes its data.
func (s *Server) Close() error {
	s.network.Heal() // what is cut off could not be closed
	s.stop()
	err := errors.Join(<-s.served, s.node.Close())
	s.clients.writers.Wait()
	s.network.Wait()
	return errors.Join(err, os.RemoveAll(s.dir))
}

// Host is the server as a frontend sees it.
func (s *Server) Host() sdk.Host { return s.node }

// Config connects a client that is on the named host.
func (s *Server) Config(name string) client.Config {
	return client.Config{Servers: []string{simnet.Addr(serverHost)}, Dial: s.host(name).dial}
}

// Cut separates a host from the server: nothing arrives, and no connection breaks.
func (s *Server) Cut(name string) { s.network.Cut(name, serverHost) }

// Heal ends a cut. Requests and replies that were held up arrive.
func (s *Server) Heal(name string) { s.network.Rejoin(name, serverHost) }

// Break closes the connections of a host. Its clients may connect again at once.
func (s *Server) Break(name string) { s.network.Break(name, serverHost) }

// Intercept has a function decide what happens to each request that a host sends from now on; nil ends that. The function
// may separate the host from the server, too.
func (s *Server) Intercept(name string, fate func(kind sdk.OpKind) Fault) {
	h := s.host(name)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.intercept = fate
}

// LoseReplies loses the reply to one request of each of the kinds, in their order.
func (s *Server) LoseReplies(name string, kinds ...sdk.OpKind) {
	s.Intercept(name, func(kind sdk.OpKind) Fault {
		if len(kinds) == 0 || kind != kinds[0] {
			return NoFault
		}
		kinds = kinds[1:]
		return LoseReply
	})
}

func (s *Server) host(name string) *host {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.hosts[name]
	if h == nil {
		h = &host{listener: s.network.Listen(name)}
		s.hosts[name] = h
	}
	return h
}

// Fault is what happens to one request of a client.
type Fault int

// The faults.
const (
	NoFault     Fault = iota
	LoseRequest       // the connection breaks, and the server has not got the request
	LoseReply         // the server carries out the request, and the connection breaks in place of the reply
)

// host is where clients run.
type host struct {
	listener *simnet.Listener

	mu        sync.Mutex // guards intercept
	intercept func(kind sdk.OpKind) Fault
}

// fate asks what happens to a request.
func (h *host) fate(kind sdk.OpKind) Fault {
	h.mu.Lock()
	ask := h.intercept
	h.mu.Unlock()
	if ask == nil {
		return NoFault
	}
	return ask(kind)
}

func (h *host) dial(ctx context.Context, network, address string) (net.Conn, error) {
	nc, err := h.listener.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return newLine(nc, h), nil
}
