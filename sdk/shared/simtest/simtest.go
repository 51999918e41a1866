// Package simtest runs the test of a frontend or a client on virtual time, with a loopback network in memory. A timeout then
// passes at once when all goroutines wait, and never because the machine is busy.
//
//	simtest.Run(t, func(t *testing.T) {
//		listener := simtest.Listen(t)
//		go serve(listener)
//		conn := simtest.Dial(t, listener.Addr().String())
//	})
//
// The rules of testing/synctest apply. The clock stands still while a goroutine computes, or waits for a mutex, a file, a
// real socket or a process. The network has no delay, so a loop that waits for the clock must sleep. Package clienttest has
// a network with delays and faults.
//
// The package starts no goroutine.
package simtest

import (
	"context"
	"net"
	"sync"
	"testing"
	"testing/synctest"
)

// Network opens TCP ports and connects to them, as net.ListenConfig and net.Dialer do.
type Network interface {
	Listen(ctx context.Context, network, address string) (net.Listener, error)
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// networks maps the context of each test inside of Run to its Network. A type that wraps the test has the same context.
var networks sync.Map

// Run runs a test in synctest.Test, with a new network. Call t.Run and t.Parallel outside of it.
func Run(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		networks.Store(t.Context(), newLoopback())
		t.Cleanup(func() { networks.Delete(t.Context()) })
		test(t)
	})
}

// NetworkOf returns the network of a test that Run has started. For any other test it returns that of the operating system,
// so that benchmarks and tests of real sockets can use the same helpers.
func NetworkOf(t testing.TB) Network {
	if network, ok := networks.Load(t.Context()); ok {
		return network.(Network)
	}
	return new(system)
}

// system is the network of the operating system.
type system struct {
	net.ListenConfig
	net.Dialer
}

// Listen opens a free port of 127.0.0.1 on the network of the test, until the test ends. A server that gets it as
// core.Config.PeerListener reaches the other members on the same network.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	listener, err := NetworkOf(t).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() }) // fails if the server has closed it
	return listener
}

// Dial connects to an address on the network of the test, until the test ends.
func Dial(t testing.TB, address string) net.Conn {
	t.Helper()
	conn, err := NetworkOf(t).DialContext(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() }) // fails if the test has closed it
	return conn
}
