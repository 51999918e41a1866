// Package zkconn is the raw ZooKeeper client of the benchmark, the soak and the measurements of sizes.
//
// Unlike sdk/client it has no goroutine, sends no ping and never reconnects, so its user decides when each byte is sent.
package zkconn

import (
	"fmt"
	"net"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// Session has what a client needs to resume its session on another connection. The zero value asks for a new session.
type Session struct {
	wire.ConnectResponse
	Zxid int64 // the highest in a reply
}

// Reply is the header of a reply or of an event.
type Reply struct {
	Event bool
	Code  sdk.Code
	Took  time.Duration // since the request was sent; 0 for an event
}

// request is a request without its reply.
type request struct {
	xid  int32
	kind sdk.OpKind
	sent time.Time // zero until Flush
}

// Conn is one connection of a session. One goroutine uses it, but any may close Socket.
type Conn struct {
	Socket  net.Conn
	Frames  *wire.Reader  // reads from Socket
	Timeout time.Duration // for each Flush and the reads after it; with 0 the user sets the deadlines
	Session Session
	Events  int // counts the events that have arrived

	out     []byte
	pending []request // the oldest first
	unsent  int       // how many of pending, the newest, are still in out
	xid     int32

	lastKind   sdk.OpKind // these three describe the last reply
	lastHeader wire.ReplyHeader
	lastBody   []byte
}

// Connect opens or resumes c.Session. If that has expired, its timeout is 0 afterwards.
func (c *Conn) Connect(sessionTimeout time.Duration) error {
	c.QueueConnect(sessionTimeout)
	if err := c.Flush(); err != nil {
		return err
	}
	return c.ReadConnect()
}

// QueueConnect adds the request of Connect to what Flush sends.
func (c *Conn) QueueConnect(sessionTimeout time.Duration) {
	s := &c.Session
	c.out = wire.AppendConnectRequest(c.out, &wire.ConnectRequest{
		LastZxidSeen: s.Zxid, TimeoutMillis: int32(sessionTimeout.Milliseconds()), SessionID: s.SessionID, Password: s.Password[:],
	})
}

// ReadConnect reads the answer to QueueConnect into c.Session.
func (c *Conn) ReadConnect() error {
	body, err := c.Frames.Next()
	if err != nil {
		return err
	}
	return wire.DecodeConnectResponse(body, &c.Session.ConnectResponse)
}

// Queue adds a request to what Flush sends.
func (c *Conn) Queue(op *sdk.Op) error {
	c.xid++
	xid := c.xid
	switch op.Kind {
	case sdk.OpAuth:
		xid = wire.XidAuth
	case sdk.OpPing:
		xid = wire.XidPing
	}
	out, err := wire.AppendRequest(c.out, xid, op)
	if err != nil {
		return err
	}
	c.out = out
	c.pending = append(c.pending, request{xid: xid, kind: op.Kind})
	c.unsent++
	return nil
}

// Pending returns the number of requests without a reply.
func (c *Conn) Pending() int { return len(c.pending) }

// Flush sends all queued requests with one write.
func (c *Conn) Flush() error {
	if len(c.out) == 0 {
		return nil
	}
	now := time.Now()
	for i := len(c.pending) - c.unsent; i < len(c.pending); i++ {
		c.pending[i].sent = now
	}
	c.unsent = 0
	if c.Timeout > 0 {
		if err := c.Socket.SetDeadline(now.Add(c.Timeout)); err != nil {
			return err
		}
	}
	_, err := c.Socket.Write(c.out)
	c.out = c.out[:0]
	return err
}

// Next waits for the next reply or event. A reply out of order is an error, and the code of a reply is none.
func (c *Conn) Next() (Reply, error) {
	frame, err := c.Frames.Next()
	if err != nil {
		return Reply{}, err
	}
	header, body, err := wire.DecodeReplyHeader(frame)
	switch {
	case err != nil:
		return Reply{}, err
	case header.Xid == wire.XidEvent:
		c.Events++
		return Reply{Event: true}, nil
	case len(c.pending) == c.unsent || c.pending[0].xid != header.Xid:
		return Reply{}, fmt.Errorf("the reply to request %d came out of order", header.Xid)
	}
	answered := c.pending[0]
	if len(c.pending) == 1 {
		c.pending = c.pending[:0] // the next request needs no allocation
	} else {
		c.pending = c.pending[1:]
	}
	c.lastKind, c.lastHeader, c.lastBody = answered.kind, header, body
	c.Session.Zxid = max(c.Session.Zxid, header.Zxid)
	return Reply{Code: header.Code, Took: time.Since(answered.sent)}, nil
}

// NextReply works like Next, but only counts events.
func (c *Conn) NextReply() (Reply, error) {
	for {
		reply, err := c.Next()
		if err != nil || !reply.Event {
			return reply, err
		}
	}
}

// Do sends a request, and waits for the next reply.
func (c *Conn) Do(op *sdk.Op) (Reply, error) {
	if err := c.Queue(op); err != nil {
		return Reply{}, err
	}
	if err := c.Flush(); err != nil {
		return Reply{}, err
	}
	return c.NextReply()
}

// Result decodes the reply that has just been read.
func (c *Conn) Result() (sdk.Result, error) {
	var m sdk.Message
	err := wire.DecodeReply(c.lastHeader, c.lastKind, c.lastBody, &m)
	return m.Result, err
}

// CloseSession ends the session and the connection.
func (c *Conn) CloseSession() {
	_, _ = c.Do(&sdk.Op{Kind: sdk.OpCloseSession}) // otherwise the session expires
	_ = c.Socket.Close()
}
