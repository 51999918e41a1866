package peer

import (
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/internal/planted"
	"github.com/grove-coordination/grove/core/internal/timescale"
)

// A member that freezes, or whose site is cut off, closes no connection. This file ends the transfers that wait for it.
// Raft reads a snapshot on its main goroutine, so its receiver neither votes nor campaigns until the transfer has ended.

// stallTimeout is how long a sender may pause within a message or a snapshot, with the default election timeout. It leaves
// TCP the time for four retransmissions.
const stallTimeout = 4 * time.Second

// receivingConn is a connection whose sender may pause only between messages. A message ends when this node writes the
// reply. Its reads and writes must not overlap.
type receivingConn struct {
	net.Conn
	limit     time.Duration
	inMessage bool
}

// receiving limits the pauses of the sender at the other end of a connection.
func (p *Port) receiving(conn net.Conn) net.Conn {
	if planted.Is("wait-for-silent-sender") {
		return conn
	}
	var scale timescale.Scale
	if t := p.transport.Load(); t != nil && t.local.Load() != nil {
		scale = timescale.Scale(t.local.Load().ReloadableConfig().HeartbeatTimeout)
	}
	return &receivingConn{Conn: conn, limit: scale.Of(stallTimeout)}
}

// Read implements net.Conn. It closes the connection when the sender has paused too long, because raft reads on after an
// error.
func (c *receivingConn) Read(p []byte) (int, error) {
	var deadline time.Time
	if c.inMessage {
		deadline = time.Now().Add(c.limit)
	}
	_ = c.Conn.SetReadDeadline(deadline) // fails only when the connection has ended
	n, err := c.Conn.Read(p)
	c.inMessage = c.inMessage || n > 0
	if errors.Is(err, os.ErrDeadlineExceeded) {
		abort(c.Conn)
		err = fmt.Errorf("%s has sent nothing for %v in the middle of a transfer", c.RemoteAddr(), c.limit)
	}
	return n, err
}

// Write implements net.Conn.
func (c *receivingConn) Write(p []byte) (int, error) {
	c.inMessage = false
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

// leaveSilent closes the connections on which raft sends to a member, if a heartbeat has got no reply in time. Raft would
// otherwise wait on them for minutes after the member has returned, until TCP has found out that the member has closed them.
func (t *Transport) leaveSilent(id raft.ServerID, sent time.Time, err error) {
	if err != nil && time.Since(sent) >= rpcTimeout {
		t.port.closeConnections(func(c *portConn, member string) bool { return member == string(id) && c.sendsRaft.Load() })
	}
}

// LastHeartbeat returns when a heartbeat has last arrived. Raft does not notice their end while it installs a snapshot.
func (t *Transport) LastHeartbeat() time.Time {
	if at := t.lastHeartbeat.Load(); at != nil {
		return *at
	}
	return time.Time{}
}
