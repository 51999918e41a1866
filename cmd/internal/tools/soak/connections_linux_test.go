package soak

import (
	"errors"
	"net"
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
	if err := s.idle(patience); err == nil || isQuiet(s.socket) || s.believed.After(closed) {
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
	if err := s.exchange(func() error { return nil }); !errors.Is(err, errSilent) || s.believed.Sub(s.heard) > silenceLimit {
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
