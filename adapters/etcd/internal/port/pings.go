package port

import (
	"net"
	"time"
)

const (
	// pingAck is the header of the frame of HTTP/2 that answers a ping. Eight bytes follow.
	pingAck = "\x00\x00\x08\x06\x01\x00\x00\x00\x00"
	// ackDelay is the longest time for which such a frame waits for another.
	ackDelay = 10 * time.Millisecond
)

// lazyAcks is a connection on which the answer to a ping goes out with the next write. gRPC's clients send a ping after
// nearly every reply, to measure the link, and a packet of its own would wake both sides once more for each call.
type lazyAcks struct {
	net.Conn
	timer *time.Timer // sends held

	turn chan struct{} // has a token during a write, which guards held
	held []byte
}

func newLazyAcks(conn net.Conn) *lazyAcks {
	c := &lazyAcks{Conn: conn, turn: make(chan struct{}, 1)}
	c.timer = time.AfterFunc(time.Hour, func() { _, _ = c.Write(nil) }) // the next write fails too
	c.timer.Stop()
	return c
}

func (c *lazyAcks) Write(p []byte) (int, error) {
	const mostJoined = 1 << 10 // bytes of a write that are worth copying
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	if len(c.held) == 0 {
		if len(p) == len(pingAck)+8 && string(p[:len(pingAck)]) == pingAck {
			c.held = append(c.held, p...)
			c.timer.Reset(ackDelay)
			return len(p), nil
		}
		return c.Conn.Write(p)
	}
	c.timer.Stop()
	joined := min(len(p), mostJoined)
	all := append(c.held, p[:joined]...)
	c.held = all[:0]
	if _, err := c.Conn.Write(all); err != nil || joined == len(p) {
		return joined, err
	}
	n, err := c.Conn.Write(p[joined:])
	return joined + n, err
}
