package peer

import (
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/grove-coordination/grove/core/coretest/planted"
	"github.com/grove-coordination/grove/core/replica/timescale"
)

// A member that freezes, or whose site is cut off, closes no connection. This file ends the transfers that wait for it.
// Raft reads a snapshot on its main goroutine, so its receiver neither votes nor campaigns until the transfer has ended.

// stallTimeout is how long a sender may pause within a message or a snapshot, with the default election timeout. It leaves
// TCP the time for four retransmissions.
const stallTimeout = 4 * time.Second

// A slow line with a long queue pauses for longer after each lost packet. So the limit doubles when the same leader repeats
// a transfer that has just stalled.
const (
	repeatTime = time.Minute
	maxStalls  = 4
)

// stall is a transfer that this node has given up.
type stall struct {
	at    time.Time
	term  uint64
	count int // of the stalls in a row, up to maxStalls
}

// pauseLimit returns how long the sender of a transfer that begins now may pause, and the stall to note if it does.
func (p *Port) pauseLimit() (limit time.Duration, next stall) {
	limit = stallTimeout
	if t := p.transport.Load(); t != nil && t.local.Load() != nil {
		l := t.local.Load()
		limit, next.term = timescale.Scale(l.ReloadableConfig().HeartbeatTimeout).Of(limit), l.CurrentTerm()
	}
	if last := p.lastStall.Load(); last != nil && last.term == next.term && time.Since(last.at) < repeatTime {
		limit, next.count = limit<<last.count, last.count
	}
	next.count = min(next.count+1, maxStalls)
	return limit, next
}

// receivingConn is a connection whose sender may pause only between messages. A message ends when this node writes the
// reply. Its reads and writes must not overlap.
type receivingConn struct {
	net.Conn
	port  *Port
	limit time.Duration // of a pause in the present message; 0 between messages
	stall stall
}

// receiving limits the pauses of the sender at the other end of a connection.
func (p *Port) receiving(conn net.Conn) net.Conn {
	if planted.Is("wait-for-silent-sender") {
		return conn
	}
	return &receivingConn{Conn: conn, port: p}
}

// Read implements net.Conn. It closes the connection when the sender has paused too long, because raft reads on after an
// error.
func (c *receivingConn) Read(p []byte) (int, error) {
	var deadline time.Time
	if c.limit > 0 {
		deadline = time.Now().Add(c.limit)
	}
	_ = c.Conn.SetReadDeadline(deadline) // fails only when the connection has ended
	n, err := c.Conn.Read(p)
	if n > 0 && c.limit == 0 {
		c.limit, c.stall = c.port.pauseLimit()
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.stall.at = time.Now()
		c.port.lastStall.Store(new(c.stall))
		abort(c.Conn)
		err = fmt.Errorf("%s has sent nothing for %v in the middle of a transfer", c.RemoteAddr(), c.limit)
	}
	return n, err
}

// Write implements net.Conn.
func (c *receivingConn) Write(p []byte) (int, error) {
	c.limit = 0
	return c.Conn.Write(p)
}

// A write ends when the buffers between the members have taken its bytes. They can hold maxBuffered bytes, and the kernel
// wakes a writer only when a large part of its buffer is free.
const (
	maxBuffered = 8 << 20
	writePart   = 256 << 10
	partTimeout = time.Minute
)

// steadyWriter writes for as long as the receiver keeps reading.
type steadyWriter struct{ conn net.Conn }

// Write implements io.Writer.
func (w steadyWriter) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		var n int
		if err = w.conn.SetWriteDeadline(time.Now().Add(partTimeout)); err == nil {
			n, err = w.conn.Write(p[written:min(len(p), written+writePart)])
		}
		written += n
	}
	return written, err
}

// LastHeartbeat returns when a heartbeat has last arrived. Raft does not notice their end while it installs a snapshot.
func (t *Transport) LastHeartbeat() time.Time {
	if at := t.lastHeartbeat.Load(); at != nil {
		return *at
	}
	return time.Time{}
}
