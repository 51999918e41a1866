package stats

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/cookie"
	"github.com/grove-coordination/grove/sdk"
)

// Conn counts what one connection has received and sent. Many goroutines may use it at once.
type Conn struct {
	Remote net.Addr  // of the client; never changes
	Opened time.Time // never changes

	BytesIn, BytesOut atomic.Int64

	mu          sync.Mutex // guards the fields below; no other lock is taken while it is held
	state       ConnState
	lastRequest uint64 // when it arrived, on the connection's clock
}

// ConnState holds the counters of a connection at one moment.
type ConnState struct {
	SessionID   int64 // 0 before the handshake
	Timeout     time.Duration
	Outstanding int64  // requests without a reply
	Own         Totals // since ResetOwn
	Share       Totals // what the connection adds to the totals of its port, since ResetShare
	Last        Reply
	Identities  func() []sdk.Identity // of the session; nil before the handshake, or if the host does not tell them
}

// Reply describes the last reply that a connection has sent. It is zero if there was none.
type Reply struct {
	Kind    sdk.OpKind
	Xid     int32
	Zxid    int64
	Sent    time.Time
	Latency time.Duration
}

// NewConn returns the counters for a connection that has just been accepted.
func NewConn(remote net.Addr) *Conn { return &Conn{Remote: remote, Opened: time.Now()} }

// Clock converts a time to the connection's clock, which counts microseconds since Opened. Cookies hold times of this clock.
func (c *Conn) Clock(now time.Time) uint64 { return uint64(now.Sub(c.Opened).Microseconds()) }

// SetSession records the session that the handshake has opened.
func (c *Conn) SetSession(session sdk.Session) {
	info := session.Info()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state.SessionID, c.state.Timeout = info.ID, info.Timeout
	if known, ok := session.(interface{ Identities() []sdk.Identity }); ok {
		c.state.Identities = known.Identities
	}
}

// CountRequests counts n requests that arrived at clock.
func (c *Conn) CountRequests(n int, clock uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastRequest = clock
	c.state.Outstanding += int64(n)
	c.state.Own.Received += int64(n)
	c.state.Share.Received += int64(n)
}

// CountMessages counts replies and events that are about to be written, and returns the latencies of the replies.
func (c *Conn) CountMessages(messages []sdk.Message) (batch Batch) {
	now := time.Now()
	clock := c.Clock(now)
	totals := Totals{Sent: int64(len(messages))}
	var last *sdk.Message
	for i := range messages {
		if m := &messages[i]; m.Event == nil {
			last, batch.Last = m, cookie.Age(m.Cookie, clock)
			totals.addReply(batch.Last)
			if m.Kind.Writes() {
				batch.Writes.add(batch.Last)
			} else {
				batch.Reads.add(batch.Last)
			}
		}
	}
	totals.Reads, totals.ReadLatency = int64(batch.Reads.Count), batch.Reads.Sum
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state.Outstanding -= totals.Replies
	c.state.Own.Add(&totals)
	c.state.Share.Add(&totals)
	if last != nil {
		c.state.Last = Reply{Kind: last.Kind, Xid: cookie.Xid(last.Cookie), Zxid: last.Zxid, Sent: now, Latency: batch.Last}
	}
	return batch
}

// Idle returns how long before now the client sent its last request.
func (c *Conn) Idle(now time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Duration(c.Clock(now)-c.lastRequest) * time.Microsecond
}

// State returns a copy of the counters.
func (c *Conn) State() ConnState {
	c.mu.Lock()
	defer c.mu.Unlock()
	state := c.state
	state.Outstanding = max(0, state.Outstanding) // a reply may be counted before its request
	return state
}

// ResetOwn resets the counters that are reported for the connection itself.
func (c *Conn) ResetOwn() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state.Own, c.state.Last = Totals{}, Reply{}
}

// ResetShare resets what the connection adds to the totals of its port.
func (c *Conn) ResetShare() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state.Share = Totals{}
}
