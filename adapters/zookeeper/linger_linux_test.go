package zookeeper

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
)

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
