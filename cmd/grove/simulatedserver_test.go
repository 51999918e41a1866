package main

import (
	"context"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// simulated holds the tests that are inside of simulate.
var simulated sync.Map

// simulate runs a test on virtual time. Its servers and commands run in this process.
func simulate(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	simtest.Run(t, func(t *testing.T) {
		simulated.Store(t, true)
		test(t)
	})
}

func isSimulated(t testing.TB) bool {
	_, ok := simulated.Load(t)
	return ok
}

func httpClient(t testing.TB) *http.Client { return network.HTTPClient(networktest.Context(t), nil) }

// runGrove runs a command in this process.
func runGrove(t testing.TB, args ...string) (stdout, stderr string, status int) {
	var out, errs logBuffer
	status = run(networktest.Context(t), args, strings.NewReader(""), &out, &errs)
	return out.text.String(), errs.text.String(), status
}

// startSimulated runs a command line in this process, on a network in memory. The function that it returns kills the server:
// it closes all connections first, so that the server can tell the other members nothing while it stops.
func startSimulated(t testing.TB, args []string, log *logBuffer) (kill func()) {
	return startOn(&killableNetwork{Network: simtest.NetworkOf(t)}, args, log)
}

// startOn is startSimulated on a network that the caller can disturb.
func startOn(own *killableNetwork, args []string, log *logBuffer) (kill func()) {
	ctx, stop := context.WithCancel(network.With(context.Background(), own))
	var running sync.WaitGroup
	running.Go(func() { run(ctx, args, nil, log, log) })
	return func() {
		own.kill()
		stop()
		running.Wait()
	}
}

// killableNetwork is a network as one server uses it.
type killableNetwork struct {
	network.Network

	mu      sync.Mutex // guards the fields below
	conns   []net.Conn
	killed  bool
	dropped []string // the addresses that this server cannot reach
}

// drop ends the server's connections to some addresses, and leaves new attempts unanswered. It replaces the last list.
func (n *killableNetwork) drop(addresses ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dropped = addresses
	for _, conn := range n.conns {
		if slices.Contains(addresses, conn.RemoteAddr().String()) {
			_ = conn.Close()
		}
	}
}

func (n *killableNetwork) drops(address string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Contains(n.dropped, address)
}

func (n *killableNetwork) kill() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.killed = true
	for _, conn := range n.conns {
		_ = conn.Close()
	}
}

// track keeps a new connection for kill, or closes it if the server is dead.
func (n *killableNetwork) track(conn net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.conns = append(n.conns, conn); n.killed {
		_ = conn.Close()
	}
	return conn, nil
}

func (n *killableNetwork) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	for n.drops(address) {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(time.Second): // as TCP repeats its first packet
		}
	}
	return n.track(n.Network.DialContext(ctx, network, address))
}

func (n *killableNetwork) Listen(ctx context.Context, network, address string) (net.Listener, error) {
	listener, err := n.Network.Listen(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return killableListener{listener, n}, nil
}

// killableListener has the method DialContext of its network, with which a member dials the other members.
type killableListener struct {
	net.Listener
	*killableNetwork
}

func (l killableListener) Accept() (net.Conn, error) { return l.track(l.Listener.Accept()) }
