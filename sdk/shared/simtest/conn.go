package simtest

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// bufferSize is the number of unread bytes at which a writer waits.
const bufferSize = 1 << 20

// conn is one end of a connection. Unlike net.Pipe it has the buffer, the addresses, the errors and the half close of TCP.
type conn struct {
	addr    *net.TCPAddr
	other   *conn
	changed *sync.Cond // belongs to both ends; its lock guards the fields below

	received      bytes.Buffer
	closed        bool
	writeClosed   bool
	writing       bool // a Write has begun, and the next one waits for its end
	reset         bool // this end has written after the other one was closed
	readDeadline  deadline
	writeDeadline deadline
}

// connect returns both ends of a new connection.
func connect(from, to *net.TCPAddr) (client, server *conn) {
	changed := sync.NewCond(new(sync.Mutex))
	client, server = &conn{addr: from, changed: changed}, &conn{addr: to, changed: changed}
	client.other, server.other = server, client
	return client, server
}

// unlock releases the lock, and wakes the reads and writes of both ends.
func (c *conn) unlock() {
	c.changed.Broadcast()
	c.changed.L.Unlock()
}

func (c *conn) failure(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.addr, Addr: c.other.addr, Err: err}
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	c.changed.L.Lock()
	defer c.unlock()
	for ; ; c.changed.Wait() {
		switch {
		case c.closed:
			return 0, c.failure("read", net.ErrClosed)
		case c.readDeadline.passed():
			return 0, c.failure("read", os.ErrDeadlineExceeded)
		case c.received.Len() > 0 || len(p) == 0:
			return c.received.Read(p)
		case c.other.writeClosed:
			return 0, io.EOF
		}
	}
}

// Write implements net.Conn. As with TCP, the first short write after the other end has closed still succeeds.
func (c *conn) Write(p []byte) (written int, err error) {
	c.changed.L.Lock()
	defer c.unlock()
	for c.writing {
		c.changed.Wait()
	}
	c.writing = true
	defer func() { c.writing = false }()
	for {
		switch {
		case c.closed:
			return written, c.failure("write", net.ErrClosed)
		case c.writeDeadline.passed():
			return written, c.failure("write", os.ErrDeadlineExceeded)
		case c.writeClosed || c.reset:
			return written, c.failure("write", os.NewSyscallError("write", syscall.EPIPE))
		case c.other.received.Len() == bufferSize && !c.other.closed:
			c.changed.Wait()
			continue
		}
		if written += c.send(p[written:]); written == len(p) {
			return written, nil
		}
		c.changed.Broadcast()
	}
}

// TryWrite writes as much as the buffer takes at once, as a socket does that never blocks. It leaves errors to Write.
func (c *conn) TryWrite(p []byte) (written int) {
	c.changed.L.Lock()
	defer c.unlock()
	if c.writing || c.writeClosed || c.reset {
		return 0
	}
	return c.send(p)
}

// send copies as much as the other end has room for, and returns how much. The caller holds the lock.
func (c *conn) send(p []byte) int {
	n, _ := c.other.received.Write(p[:min(len(p), bufferSize-c.other.received.Len())]) // cannot fail
	c.reset = c.other.closed
	return n
}

// change calls f with the lock, unless this end is closed.
func (c *conn) change(op string, f func()) error {
	c.changed.L.Lock()
	defer c.unlock()
	if c.closed {
		return c.failure(op, net.ErrClosed)
	}
	f()
	return nil
}

// Close implements net.Conn. The other end can still read what this one has written.
func (c *conn) Close() error {
	return c.change("close", func() {
		c.closed, c.writeClosed = true, true
		c.readDeadline.set(time.Time{}, c)
		c.writeDeadline.set(time.Time{}, c)
	})
}

// CloseWrite ends one direction, as the method of net.TCPConn does.
func (c *conn) CloseWrite() error { return c.change("close", func() { c.writeClosed = true }) }

// ClosedWithoutReset reports whether the other end has ended its direction, and has not closed the connection with unread
// bytes, for which TCP sends a reset.
func (c *conn) ClosedWithoutReset() bool {
	c.changed.L.Lock()
	defer c.unlock()
	return c.other.writeClosed && (!c.other.closed || c.other.received.Len() == 0)
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return c.addr }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return c.other.addr }

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(at time.Time) error {
	return errors.Join(c.SetReadDeadline(at), c.SetWriteDeadline(at))
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(at time.Time) error {
	return c.change("set", func() { c.readDeadline.set(at, c) })
}

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(at time.Time) error {
	return c.change("set", func() { c.writeDeadline.set(at, c) })
}

// deadline is the time at which reads or writes fail. The zero value never passes.
type deadline struct {
	at    time.Time
	timer *time.Timer
}

func (d *deadline) passed() bool { return !d.at.IsZero() && !time.Now().Before(d.at) }

// set moves the deadline, and wakes the connection when it passes.
func (d *deadline) set(at time.Time, c *conn) {
	if d.timer != nil {
		d.timer.Stop()
	}
	*d = deadline{at: at}
	if wait := time.Until(at); wait > 0 {
		d.timer = time.AfterFunc(wait, func() {
			c.changed.L.Lock()
			c.unlock()
		})
	}
}
