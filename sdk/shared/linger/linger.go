// Package linger closes the connections of a TLS port without a TCP reset.
//
// A TLS client sends an alert when it closes a connection. If the server has closed its socket by then, the kernel answers
// with a reset, at which tunnels such as kubectl port-forward exit. So the socket stays open until the client closes.
package linger

import (
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"
)

// limits bounds what closed connections can hold. Beyond a limit, a socket closes at once.
type limits struct {
	wait    time.Duration // for each socket
	bytes   int64         // for each socket
	sockets int32
	open    atomic.Int32 // the sockets that linger now
}

// shared applies to all ports that use this package.
var shared = limits{wait: time.Second, bytes: 256 << 10, sockets: 32}

// Listener applies Conn to each connection of l. It belongs below TLS.
func Listener(l net.Listener) net.Listener { return listener{l} }

type listener struct{ net.Listener }

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return Conn(c), err
}

// Conn makes a TCP socket linger after Close, and keeps its other methods. It returns any other connection unchanged.
func Conn(c net.Conn) net.Conn {
	if tcp, ok := c.(*net.TCPConn); ok {
		return &conn{tcp, &shared}
	}
	return c
}

type conn struct {
	*net.TCPConn
	limits *limits
}

// Close implements net.Conn. It does not wait. Only a copy of the file descriptor lingers, so reads and writes fail at once.
func (c *conn) Close() error {
	var socket *os.File
	if c.limits.open.Add(1) <= c.limits.sockets && c.CloseWrite() == nil {
		socket, _ = c.File() // fails without a free file descriptor
	}
	err := c.TCPConn.Close() // before discard, so that no reader sees a stream with a gap
	if socket == nil {
		c.limits.open.Add(-1)
	} else {
		go c.limits.discard(socket) // ends with its deadline at the latest
	}
	return err
}

// discard reads until the client closes the connection or reaches a limit. Then it closes the socket.
func (l *limits) discard(socket *os.File) {
	defer l.open.Add(-1)
	defer socket.Close()
	if socket.SetReadDeadline(time.Now().Add(l.wait)) == nil {
		_, _ = io.CopyN(io.Discard, socket, l.bytes)
	}
}
