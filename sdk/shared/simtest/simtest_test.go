package simtest_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// onBoth runs a test on the network in memory, and on that of the system, which shows that the test expects what TCP does.
func onBoth(t *testing.T, test func(t *testing.T)) {
	t.Run("memory", func(t *testing.T) { simtest.Run(t, test) })
	t.Run("system", test)
}

func expect(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func connect(t *testing.T) (client, server net.Conn) {
	t.Helper()
	listener := simtest.Listen(t)
	client, err := simtest.NetworkOf(t).DialContext(t.Context(), "tcp", listener.Addr().String())
	expect(t, "dial", err, nil)
	server, err = listener.Accept()
	expect(t, "accept", err, nil)
	t.Cleanup(func() { _, _ = client.Close(), server.Close() })
	return client, server
}

func TestServerAnswersAfterAHalfClose(t *testing.T) {
	onBoth(t, func(t *testing.T) {
		client, server := connect(t)
		if from := server.RemoteAddr().(*net.TCPAddr); !from.IP.IsLoopback() || from.String() != client.LocalAddr().String() {
			t.Errorf("the server sees %v, and the client is at %v", from, client.LocalAddr())
		}
		go func() {
			request, _ := io.ReadAll(server)
			_, _ = server.Write(request)
			_ = server.Close()
		}()
		request := make([]byte, 3<<20)
		rand.Read(request)
		_, err := client.Write(request)
		expect(t, "write", errors.Join(err, client.(interface{ CloseWrite() error }).CloseWrite()), nil)
		if reply, err := io.ReadAll(client); err != nil || !bytes.Equal(reply, request) {
			t.Errorf("the reply of %d bytes differs from the request: %v", len(reply), err)
		}
	})
}

func TestErrorsOfAClosedConnection(t *testing.T) {
	onBoth(t, func(t *testing.T) {
		client, server := connect(t)
		expect(t, "close", server.Close(), nil)
		_, err := server.Read(make([]byte, 1))
		expect(t, "read at the closed end", err, net.ErrClosed)
		_, err = client.Read(make([]byte, 1))
		expect(t, "read at the open end", err, io.EOF)
		_, err = client.Write([]byte{1})
		expect(t, "the first write", err, nil)
		for err == nil {
			_, err = client.Write([]byte{1})
		}
		expect(t, "a later write", err, syscall.EPIPE)
	})
}

func TestPortBelongsToOneListenerUntilItCloses(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		network, listener := simtest.NetworkOf(t), simtest.Listen(t)
		address := listener.Addr().String()
		_, err := network.Listen(t.Context(), "tcp", address)
		expect(t, "a second listener", err, syscall.EADDRINUSE)
		go func() { _, err = listener.Accept() }()
		synctest.Wait()
		expect(t, "close", listener.Close(), nil)
		synctest.Wait()
		expect(t, "accept", err, net.ErrClosed)
		_, err = network.DialContext(t.Context(), "tcp", address)
		expect(t, "dial", err, syscall.ECONNREFUSED)
		_, err = network.Listen(t.Context(), "tcp", address)
		expect(t, "the next listener", err, nil)
	})
}

func TestDeadlinesPassOnVirtualTime(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		client, _ := connect(t)
		start := time.Now()
		_ = client.SetReadDeadline(start.Add(time.Hour))
		_ = client.SetWriteDeadline(start.Add(2 * time.Hour))
		if _, err := client.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(start) != time.Hour {
			t.Errorf("the read ends after %v: %v", time.Since(start), err)
		}
		n, err := client.Write(make([]byte, 2<<20))
		if n != 1<<20 || !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(start) != 2*time.Hour {
			t.Errorf("the write ends after %d bytes and %v: %v", n, time.Since(start), err)
		}
	})
}

func TestWrappedTestGetsAFreePortOfItsNetwork(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		if _, err := simtest.NetworkOf(t).Listen(t.Context(), "tcp", "127.0.0.1:32769"); err != nil {
			t.Fatal(err)
		}
		simtest.Dial(t, simtest.Listen(struct{ *testing.T }{t}).Addr().String())
	})
}
