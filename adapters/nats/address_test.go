package nats

import (
	"net"
	"testing"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// ReserveAddress returns an address on loopback for a server that restarts. An open connection keeps the system from giving
// the port to another socket while the server is down.
func ReserveAddress(t *testing.T) string {
	t.Helper()
	listener := simtest.Listen(t)
	if natstest.Simulated() { // that network hands out its ports in turn
		_ = listener.Close()
		return listener.Addr().String()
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
