package peer

import (
	"errors"
	"net"
	"os"
	"runtime"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// pollEvery is how long a read waits for Go's network poller before it looks at the socket itself. The poller reports
// sockets in the order in which they became ready. When tens of thousands of clients send or disconnect at once, a
// heartbeat would wait behind all of them, and the leader would step down. A goroutine that a timer wakes runs next.
const pollEvery = 50 * time.Millisecond

// Each socket that the poller reports has a goroutine. A process with few goroutines has no long queue there, and looks
// half as often: the looks are a large part of what an idle member costs.
const (
	fewGoroutines = 1000
	calmPollEvery = 2 * pollEvery
)

// polledConn is a connection whose reads do not depend on the poller alone.
type polledConn struct {
	net.Conn

	mu       sync.Mutex // guards deadline, and orders the changes of the socket's read deadline
	deadline time.Time  // that the user of the connection has set; zero: none
}

func newPolledConn(conn net.Conn) *polledConn {
	c := &polledConn{Conn: conn}
	c.renew()
	return c
}

// Read implements net.Conn.
func (c *polledConn) Read(p []byte) (int, error) {
	for {
		n, err := c.Conn.Read(p)
		if n > 0 || !errors.Is(err, os.ErrDeadlineExceeded) || !c.renew() {
			return n, err
		}
	}
}

// renew sets the time of the next look. It is false when the user's deadline has passed.
func (c *polledConn) renew() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return (c.deadline.IsZero() || time.Now().Before(c.deadline)) && c.arm() == nil
}

// arm gives the socket the earlier of the two deadlines. The caller holds mu.
func (c *polledConn) arm() error {
	every := pollEvery
	if runtime.NumGoroutine() < fewGoroutines {
		every = calmPollEvery
	}
	wait := sleep.ToNext(every)
	next := time.Now().Add(wait)
	if !c.deadline.IsZero() && c.deadline.Before(next) {
		next = c.deadline
	}
	return c.Conn.SetReadDeadline(next)
}

// SetReadDeadline implements net.Conn.
func (c *polledConn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = t
	if t.IsZero() || time.Until(t) > calmPollEvery {
		return nil // the next look comes first
	}
	return c.arm()
}

// SetDeadline implements net.Conn.
func (c *polledConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}
