package peer

import (
	"net"
	"sync"
	"time"
)

// Workaround: raft allows ten seconds for a message and its reply, whatever the size of the message. One entry of Grove can
// have 80 MiB. For a snapshot, raft allows 40 s for each MB, also when the receiver has stopped reading.
//
// Without it a follower behind a line of 1 MB/s never gets a large entry, and nothing that follows it. No issue of
// hashicorp/raft is known. Delete this file when raft limits the time without progress.

// slowestLine is the bandwidth that a line between two members must have, in bytes per second.
const slowestLine = 64 << 10

// patientConn is a connection on which raft sends. A write lasts for as long as the receiver reads. Raft's deadline for the
// reply holds no sooner than rpcTimeout after everything that was written can have arrived over the slowest line.
type patientConn struct {
	net.Conn

	mu      sync.Mutex // guards all below
	arrives time.Time  // when everything that was written has arrived over the slowest line
	read    time.Time  // the deadline in force; zero: none
}

// Write implements net.Conn.
func (c *patientConn) Write(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		part := p[n:min(len(p), n+writePart)]
		if err = c.expect(len(part)); err == nil {
			var written int
			written, err = steadyWriter{c.Conn}.Write(part)
			n += written
		}
	}
	return n, err
}

// expect extends the deadline for the reply if it is more than a second too soon for what is about to be written.
func (c *patientConn) expect(bytes int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	c.arrives = now.Add(min(max(c.arrives.Sub(now), 0)+TimeToSend(bytes), TimeToSend(maxBuffered)))
	due := c.arrives.Add(rpcTimeout)
	if c.read.IsZero() || due.Sub(c.read) < time.Second {
		return nil
	}
	c.read = due
	return c.Conn.SetReadDeadline(due)
}

// SetDeadline implements net.Conn. Raft calls it outside a pipeline, when all earlier messages have their replies.
func (c *patientConn) SetDeadline(t time.Time) error {
	c.mu.Lock()
	c.arrives = time.Time{}
	c.mu.Unlock()
	return c.SetReadDeadline(t)
}

// SetReadDeadline implements net.Conn.
func (c *patientConn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if due := c.arrives.Add(rpcTimeout); !t.IsZero() && t.Before(due) {
		t = due
	}
	c.read = t
	return c.Conn.SetReadDeadline(t)
}

// SetWriteDeadline implements net.Conn. Write sets its own deadlines.
func (c *patientConn) SetWriteDeadline(time.Time) error { return nil }
