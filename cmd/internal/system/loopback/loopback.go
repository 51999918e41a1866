// Package loopback makes a port of this machine answer at both addresses of localhost, because a client may pick either one.
//
// A listener from [Both] has a goroutine for each address, which Close ends. The package has no locks.
package loopback

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"syscall"
)

// defaultPorts are those of ZooKeeper's protocol, etcd's, the members, NATS, HTTP and the admin port.
var defaultPorts = []string{"2181", "2379", "2888", "4222", "4768", "9180"}

// Second opens ::1 beside first, which is the open port for a configured address. It returns nil unless that address is a
// default or has the host localhost, and also if the machine has no IPv6 or another program has the port.
func Second(address string, first net.Addr, log *slog.Logger) net.Listener {
	host, port, _ := net.SplitHostPort(address) // the caller has opened it
	at, isTCP := first.(*net.TCPAddr)
	if !isTCP || at.IP.To4() == nil || !strings.EqualFold(host, "localhost") && (host != "127.0.0.1" || !slices.Contains(defaultPorts, port)) {
		return nil
	}
	var tcp net.ListenConfig
	tcp.SetMultipathTCP(false) // see network.Listen
	other := (&net.TCPAddr{IP: net.IPv6loopback, Port: at.Port}).String()
	second, err := tcp.Listen(context.Background(), "tcp", other)
	if errors.Is(err, syscall.EADDRINUSE) {
		log.Warn("another program has the IPv6 address of a port, so clients of localhost may reach that program: use 127.0.0.1", "address", other)
	}
	return second
}

// Both returns a listener that accepts the connections of first and of its [Second].
func Both(address string, first net.Listener, log *slog.Logger) net.Listener {
	if _, isSocket := first.(*net.TCPListener); !isSocket {
		return first
	}
	second := Second(address, first.Addr(), log)
	if second == nil {
		return first
	}
	p := &pair{Listener: first, second: second, accepted: make(chan accepted)}
	p.open, p.end = context.WithCancel(context.Background())
	go p.pass(first)
	go p.pass(second)
	return p
}

type pair struct {
	net.Listener
	second   net.Listener
	accepted chan accepted
	open     context.Context // ends with Close
	end      func()
}

type accepted struct {
	conn net.Conn
	err  error
}

// pass hands each connection and each error of a listener to Accept.
func (p *pair) pass(from net.Listener) {
	for p.open.Err() == nil {
		conn, err := from.Accept()
		select {
		case p.accepted <- accepted{conn, err}:
		case <-p.open.Done():
			if err == nil {
				_ = conn.Close()
			}
		}
	}
}

// Accept implements net.Listener.
func (p *pair) Accept() (net.Conn, error) {
	select {
	case next := <-p.accepted:
		return next.conn, next.err
	case <-p.open.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (p *pair) Close() error {
	p.end()
	return errors.Join(p.Listener.Close(), p.second.Close())
}
