package linger

import (
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"testing"
	"time"
)

const patience = 10 * time.Second

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// closedByServer returns a client that has read the end of its connection.
func closedByServer(t *testing.T, bounds *limits) net.Conn {
	t.Helper()
	port, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer port.Close()
	client, err := net.Dial("tcp", port.Addr().String())
	check(t, err)
	t.Cleanup(func() { _ = client.Close() })
	check(t, client.SetDeadline(time.Now().Add(patience)))
	server, err := Listener(port).Accept()
	check(t, err)
	server.(*conn).limits = bounds
	check(t, server.Close())
	if _, err := server.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) || server.Close() == nil {
		t.Fatalf("the connection is still open for the server: %v", err)
	}
	_, err = io.ReadAll(client)
	check(t, err)
	return client
}

// flood sends more than the kernel's buffers hold, so it fails unless the server reads.
func flood(client net.Conn) (err error) {
	chunk := make([]byte, 1<<20)
	for i := 0; i < 32 && err == nil; i++ {
		_, err = client.Write(chunk)
	}
	return err
}

func wantReset(t *testing.T, client net.Conn) {
	t.Helper()
	if err := flood(client); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("got %v, want a reset", err)
	}
}

func awaitRelease(t *testing.T, bounds *limits) {
	t.Helper()
	for began := time.Now(); bounds.open.Load() != 0; runtime.Gosched() {
		if time.Since(began) > patience {
			t.Fatalf("%d sockets still linger", bounds.open.Load())
		}
	}
}

func TestLateBytesCauseNoReset(t *testing.T) {
	bounds := &limits{wait: time.Hour, bytes: 1 << 30, sockets: 1}
	client := closedByServer(t, bounds)
	check(t, flood(client))
	check(t, client.Close())
	awaitRelease(t, bounds)
}

func TestLimitOfTime(t *testing.T) {
	bounds := &limits{wait: time.Millisecond, bytes: 1 << 30, sockets: 1}
	client := closedByServer(t, bounds)
	awaitRelease(t, bounds)
	wantReset(t, client)
}

func TestLimitOfBytes(t *testing.T) {
	wantReset(t, closedByServer(t, &limits{wait: time.Hour, bytes: 1024, sockets: 1}))
}

func TestLimitOfSockets(t *testing.T) {
	bounds := &limits{wait: time.Hour, bytes: 1 << 30, sockets: 1}
	closedByServer(t, bounds)
	wantReset(t, closedByServer(t, bounds))
}
