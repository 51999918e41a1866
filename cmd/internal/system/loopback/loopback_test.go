package loopback

import (
	"bytes"
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
)

// open returns a free port of 127.0.0.1, its address at ::1, and whether this machine can open that address.
func open(t *testing.T) (first net.Listener, second string, usable bool) {
	t.Helper()
	first, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = first.Close() })
	second = strings.Replace(first.Addr().String(), "127.0.0.1", "[::1]", 1)
	trial, err := net.Listen("tcp", second)
	return first, second, err == nil && trial.Close() == nil
}

func TestWhichAddressesGetASecondPort(t *testing.T) {
	for address, want := range map[string]bool{
		"127.0.0.1:2181": true, "127.0.0.1:2379": true, "127.0.0.1:4222": true, "127.0.0.1:4768": true, "127.0.0.1:9180": true,
		"localhost:0": true, "LOCALHOST:2281": true,
		"127.0.0.1:0": false, "127.0.0.1:2182": false, "127.0.0.2:2181": false, "grove1:2181": false, ":2181": false,
	} {
		first, _, usable := open(t)
		port := Both(address, first, slog.New(slog.DiscardHandler))
		if got := port != first; got != (want && usable) {
			t.Errorf("%s has a second port: %v", address, got)
		}
		_ = port.Close()
	}
}

// The ports get the socket itself, with the address that the client has.
func TestBothAddressesAreAccepted(t *testing.T) {
	first, second, usable := open(t)
	port, addresses := Both("localhost:0", first, slog.New(slog.DiscardHandler)), []string{first.Addr().String()}
	if usable {
		addresses = append(addresses, second)
	}
	for _, address := range addresses {
		client, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		conn, err := port.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if _, isSocket := conn.(*net.TCPConn); !isSocket || conn.RemoteAddr().String() != client.LocalAddr().String() {
			t.Errorf("the client of %s is a %T from %s", address, conn, conn.RemoteAddr())
		}
		_, _ = client.Close(), conn.Close()
	}
	if err := port.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := port.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}

func TestSecondAddressIsTaken(t *testing.T) {
	first, second, usable := open(t)
	if other, err := net.Listen("tcp", second); err == nil {
		defer other.Close()
	}
	var out bytes.Buffer
	port := Both("localhost:0", first, slog.New(slog.NewTextHandler(&out, nil)))
	if port != first || usable && !strings.Contains(out.String(), second) {
		t.Errorf("the port is a %T, and the log has %q", port, &out)
	}
}
