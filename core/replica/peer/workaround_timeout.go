package peer

import (
	"net"
	"sync"
	"time"
)

// Workaround: raft allows ten seconds for a message and its reply, whatever the size of the message. One entry of Grove can
// have 80 MiB.
//
// Without it a follower behind a line of 1 MB/s never gets a large entry, and nothing that follows it. No issue of
// hashicorp/raft is known. Delete this file when raft scales the time limit of every message with its size, as it does for
// snapshots.

// slowestLine is the bandwidth that a line between two members must have, in bytes per second.
const slowestLine = 64 << 10

// patientConn is a connection on which raft sends. A deadline of raft holds no sooner than rpcTimeout after everything that
// was written can have arrived over the slowest line.
type patientConn struct {
	net.Conn

	mu          sync.Mutex // guards all below
	arrives     time.Time  // when everything that was written has arrived over the slowest line
	read, write time.Time  // the deadlines in force; zero: none
}

// Write implements net.Conn.
func (c *patientConn) Write(p []byte) (int, error) {
	if err := c.expect(len(p)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// expect extends the deadlines that are too soon for what is about to be written.
func (c *patientConn) expect(bytes int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := time.Now(); c.arrives.Before(now) {
		c.arrives = now
	}
	c.arrives = c.arrives.Add(time.Duration(bytes) * time.Second / slowestLine)
	if err := c.extend(&c.read, c.Conn.SetReadDeadline); err != nil {
		return err
	}
	return c.extend(&c.write, c.Conn.SetWriteDeadline)
}

// extend moves a deadline that is more than a second too soon. Most messages are small, and cost no system call. The caller
// holds mu.
func (c *patientConn) extend(deadline *time.Time, set func(time.Time) error) error {
	due := c.arrives.Add(rpcTimeout)
	if deadline.IsZero() || due.Sub(*deadline) < time.Second {
		return nil
	}
	*deadline = due
	return set(due)
}

// SetDeadline implements net.Conn.
func (c *patientConn) SetDeadline(t time.Time) error {
	if err := c.SetReadDeadline(t); err != nil {
		return err
	}
	return c.SetWriteDeadline(t)
}

// SetReadDeadline implements net.Conn.
func (c *patientConn) SetReadDeadline(t time.Time) error {
	return c.setDeadline(&c.read, t, c.Conn.SetReadDeadline)
}

// SetWriteDeadline implements net.Conn.
func (c *patientConn) SetWriteDeadline(t time.Time) error {
	return c.setDeadline(&c.write, t, c.Conn.SetWriteDeadline)
}

func (c *patientConn) setDeadline(deadline *time.Time, t time.Time, set func(time.Time) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if due := c.arrives.Add(rpcTimeout); !t.IsZero() && t.Before(due) {
		t = due
	}
	*deadline = t
	return set(t)
}
