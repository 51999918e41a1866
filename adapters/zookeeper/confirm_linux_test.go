package zookeeper

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// The stories about events that come again run on the network in memory. This test shows that the kernel tells the same as
// that network about a client that has read everything, and about one that has not.
func TestEndOfAConnectionTellsWhetherTheClientHasRead(t *testing.T) {
	test := func(t *testing.T) {
		for _, first := range []string{"the client closes", "the client shuts down", "the server shuts down"} {
			for _, unread := range []int{0, 1} {
				server := endedConnection(t, first, unread)
				for limit := time.After(time.Minute); closedWithoutReset(server) != (unread == 0); {
					select {
					case <-time.After(time.Millisecond): // the reset may be on its way
					case <-limit:
						t.Fatalf("%s, with %d unread bytes: closedWithoutReset is %v", first, unread, unread != 0)
					}
				}
			}
		}
	}
	t.Run("kernel", test)
	t.Run("memory", func(t *testing.T) { simtest.Run(t, test) })
}

// endedConnection returns the server's end of a connection that the client has closed.
func endedConnection(t *testing.T, first string, unread int) net.Conn {
	listener := simtest.Listen(t)
	client := simtest.Dial(t, listener.Addr().String())
	server, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	_, writeErr := server.Write(make([]byte, 1+unread))
	_, readErr := io.ReadFull(client, make([]byte, 1))
	if closedWithoutReset(server) {
		t.Error("an open connection counts as closed")
	}
	switch first {
	case "the client shuts down":
		err = closeWrite(client)
	case "the server shuts down":
		err = closeWrite(server)
	}
	if err := errors.Join(err, writeErr, readErr, client.Close()); err != nil {
		t.Fatal(err)
	}
	return server
}

func TestTLSPortClosesWithoutReset(t *testing.T) {
	s := &Server{cfg: Config{Listen: "127.0.0.1:0", TLS: new(tls.Config)}}
	port, err := s.listen(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	client, err := net.Dial("tcp", port.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	socket, err := port.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if _, ok := bare(socket).(syscall.Conn); !ok {
		t.Error("closedWithoutReset cannot reach the socket")
	}
	_, sent := client.Write([]byte("unread"))
	closed := socket.Close()
	_, read := io.ReadAll(client)
	if err := errors.Join(sent, closed, read); err != nil {
		t.Fatal(err)
	}
}
