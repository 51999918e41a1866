// Package natstest runs tests of standalone NATS servers on virtual time, with the network of package simtest. A NATS
// cluster cannot run there, because nats-server opens real sockets for its routes.
//
// Outside of Run, Listen and Connect use the real network, so all tests can share their helpers. The package starts no
// goroutine.
package natstest

import (
	"context"
	"errors"
	"net"
	"reflect"
	"runtime"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/testhook"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// Run runs a test in simtest.Run, where embedded servers and the adapter use the test's network. The test must not be
// parallel, because all NATS servers of a process share a clock, and all clients a pool of timers.
func Run(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	t.Setenv("GROVE_NOT_PARALLEL", "1") // panics in a parallel test
	emptyPools()
	defer emptyPools()
	defer func() { testhook.Listen, testhook.Dialer = nil, nil }()
	simtest.Run(t, func(t *testing.T) {
		n := network{simtest.NetworkOf(t)}
		testhook.Listen, testhook.Dialer = n.listen, n
		t.Cleanup(func() { time.Sleep(time.Hour) }) // some goroutines of NATS end only after a timeout
		defer Settle()
		test(t)
	})
}

// Subtest calls Run in a subtest.
func Subtest(t *testing.T, name string, test func(t *testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Run(t, test) })
}

// emptyPools drops the timers that the NATS client keeps, because a timer works only with the clock that made it. A
// sync.Pool keeps its content through one collection.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}

// Simulated reports whether the current test is inside of Run.
func Simulated() bool { return testhook.Dialer != nil }

// Settle waits until all goroutines inside of Run are idle. Call it before a server stops: a server that is just creating a
// stream leaves its goroutines behind, which fails the test.
func Settle() {
	if Simulated() {
		synctest.Wait()
	}
}

// Listen opens the port of a test's own server, which has not started yet. Outside of Run it leaves that to the server.
func Listen(t testing.TB, s *server.Server, options *server.Options) {
	t.Helper()
	if !Simulated() {
		return
	}
	err := testhook.Listen(s, options)
	if err != nil {
		t.Fatal(err)
	}
}

// Connect calls nats.Connect on the network of the current test.
func Connect(url string, options ...nats.Option) (*nats.Conn, error) {
	return nats.Connect(url, append([]nats.Option{nats.SetCustomDialer(testhook.Dialer)}, options...)...)
}

// network adapts the network of a test to the server and the client of NATS.
type network struct{ simtest.Network }

// Dial implements nats.CustomDialer.
func (n network) Dial(kind, address string) (net.Conn, error) {
	return n.DialContext(context.Background(), kind, address)
}

// listen stores a listener in the server's private field, for which there is no option. InProcessConn would test less: its
// clients have no address, need no TLS, and count as the adapter's own connections.
func (n network) listen(s *server.Server, options *server.Options) (err error) {
	field := reflect.ValueOf(s).Elem().FieldByName("listener")
	if !field.IsValid() || field.Type() != reflect.TypeFor[net.Listener]() {
		return errors.New("natstest: this version of nats-server has no field Server.listener")
	}
	listener := (*net.Listener)(field.Addr().UnsafePointer())
	*listener, err = n.Listen(context.Background(), "tcp", net.JoinHostPort(options.Host, strconv.Itoa(options.Port)))
	return err
}
