package nats

import (
	"bufio"
	"errors"
	"net"
	"sync/atomic"
	"time"
)

// greetingTimeout is the time after which a command passes over a silent NATS server, if it has another address.
const greetingTimeout = 2 * time.Second

// impatientDialer keeps a server that hangs or drops packets from using up the timeout of a command. After it has passed
// over all servers but one, it waits for the whole timeout, because the servers may only be slow.
type impatientDialer struct {
	dial    func(network, address string, timeout time.Duration) (net.Conn, error)
	timeout time.Duration // of the command
	spare   atomic.Int64  // how many more servers it may pass over
}

func newImpatientDialer(servers int, timeout time.Duration) *impatientDialer {
	d := &impatientDialer{dial: net.DialTimeout, timeout: timeout}
	d.spare.Store(int64(servers - 1))
	return d
}

// Dial implements nats.CustomDialer. A NATS server greets before the client sends anything, also with TLS.
func (d *impatientDialer) Dial(network, address string) (net.Conn, error) {
	if d.spare.Load() <= 0 || d.timeout <= greetingTimeout {
		return d.dial(network, address, d.timeout)
	}
	conn, err := d.awaitGreeting(network, address)
	if failure, ok := errors.AsType[net.Error](err); ok && failure.Timeout() {
		d.spare.Add(-1)
	}
	return conn, err
}

func (d *impatientDialer) awaitGreeting(network, address string) (net.Conn, error) {
	end := time.Now().Add(greetingTimeout)
	conn, err := d.dial(network, address, greetingTimeout)
	if err != nil {
		return nil, err
	}
	greeted := bufferedConn{conn, bufio.NewReader(conn)}
	if err = conn.SetReadDeadline(end); err == nil {
		_, err = greeted.reader.Peek(1)
	}
	if err == nil {
		err = conn.SetReadDeadline(time.Time{})
	}
	if err != nil {
		_ = conn.Close() // nothing was sent
		return nil, err
	}
	return greeted, nil
}

// bufferedConn is a connection whose first bytes are already in a buffer.
type bufferedConn struct {
	net.Conn
	reader *bufio.Reader
}

// Read implements io.Reader.
func (c bufferedConn) Read(p []byte) (int, error) { return c.reader.Read(p) }
