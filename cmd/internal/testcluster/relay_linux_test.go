package testcluster

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

func listen(t *testing.T) net.Listener {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	return listener
}

// connect opens a connection to an address, and returns its two ends.
func connect(t *testing.T, address string, at net.Listener) (opened, accepted net.Conn) {
	t.Helper()
	opened, err := net.Dial("tcp", address)
	if err == nil {
		_ = at.(*net.TCPListener).SetDeadline(time.Now().Add(Timeout))
		accepted, err = at.Accept()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { opened.Close(); accepted.Close() })
	return opened, accepted
}

// receive returns the error of reading one byte within a time.
func receive(conn net.Conn, within time.Duration) error {
	_ = conn.SetReadDeadline(time.Now().Add(within))
	_, err := conn.Read(make([]byte, 1))
	return err
}

// This process is node 0 of three. Its link to node 1 works one way for a while, and then the address leads to node 2.
func TestRelayHoldsOneDirectionAndLeadsElsewhere(t *testing.T) {
	ports := []net.Listener{listen(t), listen(t), listen(t)}
	c := &Cluster{net: loopback(3)}
	for i, port := range ports {
		c.Servers = append(c.Servers, &Server{Index: i, Peer: port.Addr().String()})
	}
	c.Servers[0].latest.Store(&Process{Process: &os.Process{Pid: os.Getpid()}})
	if err := CheckRelay(); err != nil {
		t.Fatal(err)
	}
	if err := c.startRelay(0); err != nil {
		t.Fatal(err)
	}
	defer c.Relay.close()
	opened, accepted := connect(t, c.Servers[1].Advertised, ports[1])

	c.Relay.Set(LinkRules{Holds: func(_ Route, sender int) bool { return sender == 0 }})
	_, _ = opened.Write([]byte{1})
	_, _ = accepted.Write([]byte{2})
	if back, forth := receive(opened, Timeout), receive(accepted, 100*time.Millisecond); back != nil || !errors.Is(forth, os.ErrDeadlineExceeded) {
		t.Fatalf("the direction that works: %v; the one that is held: %v", back, forth)
	}
	c.Relay.Set(LinkRules{})
	if err := receive(accepted, Timeout); err != nil {
		t.Fatalf("the byte that was held: %v", err)
	}

	c.Relay.Set(LinkRules{Leads: func(_, _ int) int { return 2 }})
	if err := receive(opened, Timeout); !errors.Is(err, io.EOF) {
		t.Fatalf("the connection to the earlier owner of the address: %v", err)
	}
	opened, accepted = connect(t, c.Servers[1].Advertised, ports[2])

	for _, node := range []int{2, 0} { // only node 0 has opened a connection
		_, _ = accepted.Write([]byte{3})
		if err := receive(opened, Timeout); err != nil {
			t.Fatalf("before node %d is disconnected: %v", node, err)
		}
		c.Relay.Disconnect(node)
	}
	if err := receive(opened, Timeout); !errors.Is(err, io.EOF) {
		t.Fatalf("after its opener was disconnected: %v", err)
	}
}
