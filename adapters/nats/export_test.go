package nats

import (
	"net"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// Signature returns the signature that a publisher without a secret gives the message with this sequence number in a stream.
func Signature(stream string, sequence uint64, header nats.Header) string {
	signer, err := message.SecretSigner(stream, "")
	if err != nil {
		panic(err)
	}
	return signer.Sign(sequence, header)
}

// SetHealthTimeout makes the adapters that a test creates report a fault after this time. The test must not be parallel.
func SetHealthTimeout(t *testing.T, timeout time.Duration) {
	t.Setenv("GROVE_NOT_PARALLEL", "1") // panics in a parallel test
	before := healthTimeout
	healthTimeout = timeout
	t.Cleanup(func() { healthTimeout = before })
}

// SetProgressInterval makes the adapters that a test creates publish progress markers this often. The test must not be
// parallel.
func SetProgressInterval(t *testing.T, interval time.Duration) {
	t.Setenv("GROVE_NOT_PARALLEL", "1") // panics in a parallel test
	before := progressInterval
	progressInterval = interval
	t.Cleanup(func() { progressInterval = before })
}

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
