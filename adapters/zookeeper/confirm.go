package zookeeper

import (
	"context"
	"errors"
	"io"
	"math"
	"net"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// When a client comes back, the session tells it the events that it has missed. Its request contains the zxid of the last
// reply that it got, and nothing about events. So the server finds out whether the client has read the events of the old
// connection. The client's kernel acknowledges bytes that the client has not read yet, and a client can send pings without
// reading, so neither is a proof. A closed connection is one: a kernel that closes a connection with unread bytes resets
// it, and a connection that is closed without a reset had none.
//
// So a server that ends a connection closes its own side first, and waits until the client has read the end.

const (
	// resetTime is how long a reset may come after the end of a connection. Java clients shut a connection down first, and
	// close it at once afterwards: only then their kernel resets it.
	resetTime = 50 * time.Millisecond
	// partTime is how long a client may take to read the end of a connection that the server has closed, and to close it
	// too. stopTime is the same while the server stops: all clients get that end together.
	partTime = 100 * time.Millisecond
	stopTime = 500 * time.Millisecond
)

// part closes the server's side of the connection, if it matters what the client has read. Then the reader ends within a
// time. If part returns false, the socket is to be closed at once.
func (c *conn) part(within time.Duration) bool {
	if !c.out.told.Load() || c.confirmer == nil {
		return false
	}
	if c.out.closed.Swap(true) {
		return true
	}
	return c.out.intact() && closeWrite(c.socket) == nil && c.socket.SetReadDeadline(time.Now().Add(within)) == nil
}

// closeWrite ends what the client reads, by TLS and below it.
func closeWrite(socket net.Conn) error {
	half, ok := socket.(interface{ CloseWrite() error })
	if !ok {
		return errors.ErrUnsupported
	}
	if err := half.CloseWrite(); err != nil || bare(socket) == socket {
		return err
	}
	return closeWrite(bare(socket))
}

// readLast reads what the client still sends when the session has ended before the connection, and waits until a reset would
// have come after the end of the connection. err is why the reader has ended.
func (c *conn) readLast(ctx context.Context, err error) {
	if errors.Is(err, sdk.ErrSessionClosed) {
		<-c.out.gone
	}
	if !c.out.told.Load() || c.confirmer == nil {
		return
	}
	if !errors.Is(err, io.EOF) {
		if !c.out.closed.Load() {
			return
		}
		if _, failed := io.Copy(io.Discard, c.in); failed != nil {
			return
		}
	}
	c.ended.Store(true)
	if !c.out.closed.Swap(true) {
		c.leave()
		c.awaitReset(ctx)
	}
}

// awaitReset waits until a reset would have come. It does not wait when the client has already resumed the session: a reset
// would have come before that.
func (c *conn) awaitReset(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, resetTime)
	defer cancel()
	select {
	case <-c.out.gone:
	case <-ctx.Done():
	}
}

// confirm tells the session what the client is known to have read. The socket is still open.
//
// Behind a proxy, the end of the connection says only that the proxy has read everything. The client itself may have been
// stopped, for example by its garbage collector, and have given up the connection when it continued. Such a client was
// silent for at least a third of its time-out, after which clients send a ping.
func (c *conn) confirm() {
	if !c.out.told.Load() || c.confirmer == nil {
		return
	}
	if c.ended.Load() && c.out.intact() && c.stats.Idle(time.Now()) < c.timeout/3 && closedWithoutReset(c.socket) {
		c.confirmer.Confirm(math.MaxInt64)
	} else if zxid := c.cover.readUpTo.Load(); zxid > 0 {
		c.confirmer.Confirm(zxid)
	}
}

// intact reports whether everything was written. The outlet is closed, so no other write begins; one that has begun gets
// little time.
func (o *outlet) intact() bool {
	if o.socket.SetWriteDeadline(time.Now().Add(partTime)) != nil {
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.ended == nil
}

// bare is the connection below TLS.
func bare(socket net.Conn) net.Conn {
	for {
		secure, ok := socket.(interface{ NetConn() net.Conn })
		if !ok {
			return socket
		}
		socket = secure.NetConn()
	}
}

// cover finds out from the pings of a client which replies it has read, for connections that end without a proof.
//
// A client that has heard nothing for two thirds of its time-out gives up the connection. In that time it sends few pings.
// So when more pings have come after a reply, and the whole time-out has passed, the client has read that reply. Both
// conditions are needed: a network that was interrupted can deliver the last pings late, and some clients send many pings.
type cover struct {
	pings    int          // that the client has sent
	marks    [2]mark      // replies to pings that the client may not have read yet, oldest first
	readUpTo atomic.Int64 // zxid of the newest reply to a ping that it has read
}

// mark is a reply to a ping that was written before the client sent another ping.
type mark struct {
	zxid  int64
	clock uint64 // when the other ping came, in microseconds
	pings int    // that had come by then
}

// pingsUnheard is more than what clients send before they give up a connection on which they hear nothing. They send a ping
// after a third of their time-out, or every ten seconds.
func pingsUnheard(timeout time.Duration) int { return 4 + int(timeout/(20*time.Second)) }

// ping takes note of a ping. answered is the zxid of the last reply to a ping, 0 for none.
func (c *cover) ping(answered int64, clock uint64, timeout time.Duration) {
	c.pings++
	enough := pingsUnheard(timeout)
	if first := c.marks[0]; first.zxid > 0 && c.pings-first.pings >= enough && clock-first.clock >= uint64(timeout.Microseconds()) {
		c.readUpTo.Store(first.zxid)
		c.marks = [2]mark{c.marks[1]}
	}
	fresh := mark{answered, clock, c.pings}
	switch {
	case answered == 0:
	case c.marks[0].zxid == 0:
		c.marks[0] = fresh
	case c.marks[1].zxid == 0 && c.pings-c.marks[0].pings >= enough/2:
		c.marks[1] = fresh
	}
}
