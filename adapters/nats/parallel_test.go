package nats

import (
	"flag"
	"net"
	"os/exec"
	"sync"
	"sync/atomic"
	"testing"
)

// raiseParallelLimit lets ten tests run at once, unless the command line has -parallel. The tests of NATS clusters mostly
// wait, because an election takes up to 9 seconds. With all of them at once on a busy machine, their members miss heartbeats
// and keep electing. Most others call Parallel, which has a lower limit.
func raiseParallelLimit() {
	if err := flag.Set("test.parallel", "10"); err != nil {
		panic(err)
	}
}

// busy has an element for each running test that has called Parallel.
var busy = make(chan struct{}, 4)

// Parallel runs a test that needs the processor beside a few others of its kind. Its subtests must not be parallel.
// A test that fails when a timeout of the adapter expires runs alone.
func Parallel(t *testing.T) {
	t.Parallel()
	busy <- struct{}{}
	t.Cleanup(func() { <-busy })
}

// ReserveAddress returns an address on loopback for a server that restarts. An open connection keeps the system from giving
// the port to another socket while the server is down.
func ReserveAddress(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer awaitClosed(t, listener.Addr().String())
	defer listener.Close()
	keep := func(conn net.Conn, err error) {
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
	}
	keep(net.Dial("tcp", listener.Addr().String()))
	keep(listener.Accept())
	return listener.Addr().String()
}

// awaitClosed waits until a closed listener has freed its address. A process that another test is starting has a copy of
// each socket until its program runs.
func awaitClosed(t *testing.T, address string) {
	t.Helper()
	until(t, address+" is free", func() bool {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			_ = conn.Close()
		}
		return err != nil
	})
}

// It is not parallel, because it keeps a processor busy. It ends after 50 processes or 400 addresses.
func TestReservedAddressIsFreeWhileProcessesStart(t *testing.T) {
	var starting sync.WaitGroup
	var done atomic.Bool
	t.Cleanup(starting.Wait)
	starting.Go(func() {
		defer done.Store(true)
		for i := 0; i < 50 && t.Context().Err() == nil; i++ {
			_ = exec.Command("true").Run()
		}
	})
	for i := 0; i < 400 && !done.Load(); i++ {
		listener, err := net.Listen("tcp", ReserveAddress(t))
		if err != nil {
			t.Fatal(err)
		}
		_ = listener.Close()
	}
}
