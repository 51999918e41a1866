package soak

import (
	"errors"
	"io"
	"net"
	"os"
	"strings"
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
		_ = at.(*net.TCPListener).SetDeadline(time.Now().Add(patience))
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
	c := &cluster{net: loopback(3), cfg: &Config{asked: linkFaults}}
	for i, port := range ports {
		c.nodes = append(c.nodes, &node{index: i, peer: port.Addr().String()})
	}
	c.nodes[0].pid.Store(int64(os.Getpid()))
	if err := checkRelay(); err != nil {
		t.Fatal(err)
	}
	if err := c.startRelay(); err != nil {
		t.Fatal(err)
	}
	defer c.relay.close()
	opened, accepted := connect(t, c.nodes[1].advertised, ports[1])

	c.relay.set(linkRules{holds: func(_ route, sender int) bool { return sender == 0 }})
	_, _ = opened.Write([]byte{1})
	_, _ = accepted.Write([]byte{2})
	if back, forth := receive(opened, patience), receive(accepted, 100*time.Millisecond); back != nil || !errors.Is(forth, os.ErrDeadlineExceeded) {
		t.Fatalf("the direction that works: %v; the one that is held: %v", back, forth)
	}
	c.relay.set(linkRules{})
	if err := receive(accepted, patience); err != nil {
		t.Fatalf("the byte that was held: %v", err)
	}

	c.relay.set(linkRules{leads: func(_, _ int) int { return 2 }})
	if err := receive(opened, patience); !errors.Is(err, io.EOF) {
		t.Fatalf("the connection to the earlier owner of the address: %v", err)
	}
	connect(t, c.nodes[1].advertised, ports[2])
}

// A client believes while its connection is silent. If the server closes it, the belief ends before that, however late the
// client looks.
func TestBeliefEndsBeforeTheConnectionDoes(t *testing.T) {
	listener := listen(t)
	opened, accepted := connect(t, listener.Addr().String(), listener)
	s := newLockSession(opened.(*net.TCPConn))
	if err := s.idle(2 * probeEvery); err != nil || !s.believed.After(s.heard) {
		t.Fatalf("on an open connection the client believes for %v; error %v", s.believed.Sub(s.heard), err)
	}
	closed := time.Now()
	accepted.Close()
	if err := s.idle(patience); err == nil || isQuiet(s.conn) || s.believed.After(closed) {
		t.Errorf("the client believes for %v after the end; error %v", s.believed.Sub(closed), err)
	}
}

// A client that has heard nothing for too long does not believe again because of a reply.
func TestBeliefEndsWithSilence(t *testing.T) {
	listener := listen(t)
	opened, accepted := connect(t, listener.Addr().String(), listener)
	s := newLockSession(opened.(*net.TCPConn))
	s.heard = s.heard.Add(-silenceLimit)
	_ = s.idle(2 * probeEvery)
	_, _ = accepted.Write([]byte{0, 0, 0, 1, 0})
	if _, err := s.exchange([]byte{0}); !errors.Is(err, errSilent) || s.believed.Sub(s.heard) > silenceLimit {
		t.Errorf("the client believes for %v; error %v", s.believed.Sub(s.heard), err)
	}
}

func TestAMachineWithoutStraceIsNamed(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	_, err := Run(t.Context(), Config{Binary: "grove", Dir: t.TempDir(), Faults: []string{"kill", "hung-log"}})
	if err == nil || !strings.Contains(err.Error(), `this machine cannot make the faults hung-log: exec: "strace"`) {
		t.Errorf("the error is %v", err)
	}
}
