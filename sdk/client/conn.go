package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// conn is one connection of the session. Calls are sent by any goroutine, written by one, answered by another.
type conn struct {
	nc     net.Conn
	frames *wire.Reader
	expiry time.Duration // the session's time-out
	idle   time.Duration // without a request for so long a ping is sent
	limit  int           // of the length of a request
	wake   chan struct{} // holds one when out has grown
	dead   chan struct{} // closed when the connection is broken

	progress *progress // of the server's replies

	// For the goroutine that reads:
	restoring  int  // requests that set watches again and have no reply yet
	unadmitted bool // the server has asked for a login, so it would refuse each further connection too

	unexplained   atomic.Bool // the server has given no reason for a refused read
	explainsReads atomic.Bool // the server says why it has refused a read
	knowsNotes    atomic.Bool // the server accepts a request with an sdk.Note

	mu     sync.Mutex // guards what follows
	xid    int32
	out    []byte      // frames that wait to be written
	calls  []*call     // unanswered, in the order they were sent
	pings  []time.Time // when the unanswered pings were sent
	broken bool
	ended  bool // the session's last request is in line
}

// newConn takes over a connection that has its session.
func newConn(nc net.Conn, frames *wire.Reader, timeout time.Duration) *conn {
	return &conn{
		nc:     nc,
		frames: frames,
		expiry: timeout,
		idle:   timeout / 3,
		limit:  requestLimit,
		wake:   make(chan struct{}, 1),
		dead:   make(chan struct{}),

		progress: new(progress),
	}
}

// send puts an operation in line. It keeps nothing of it. The error is errBroken or ErrClosed, or says what is wrong
// with the operation; either way nothing is sent. Nor is it if ctx ends while the operation is in line.
//
// No request follows the one that closes the session. The server hangs up after its reply, so a later write could fail and
// break the connection before the reply is read.
func (c *conn) send(ctx context.Context, op *sdk.Op, watch watcher) (*call, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended {
		return nil, ErrClosed
	}
	if c.broken {
		return nil, errBroken
	}
	next := c.xid%math.MaxInt32 + 1
	xid := next
	if wire.AsksForKeeper(op) { // or the server would give this client only the codes that ClickHouse knows
		xid = wire.XidGrove
	}
	out, err := wire.AppendRequest(c.out, xid, op)
	if err != nil {
		return nil, err
	}
	if size := len(out) - len(c.out) - wire.NoteSize(op.Note); size > c.limit {
		return nil, fmt.Errorf("request of %d bytes, limit %d: %w", size, c.limit, sdk.CodeBadArguments)
	}
	call := &call{ctx: ctx, xid: xid, kind: op.Kind, path: op.Path, watch: watch, sent: time.Now(), done: make(chan struct{})}
	call.from, call.to = len(c.out), len(out)
	c.xid, c.out, c.calls, c.ended = next, out, append(c.calls, call), op.Kind == sdk.OpCloseSession
	c.stir()
	return call, nil
}

// prime puts a request in line whose reply concerns nobody but the connection.
func (c *conn) prime(xid int32, op *sdk.Op) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended {
		return
	}
	out, err := wire.AppendRequest(c.out, xid, op)
	if err != nil {
		panic(fmt.Sprintf("request of the client's own: %v", err))
	}
	c.out = out
	if op.Kind == sdk.OpPing {
		c.pings = append(c.pings, time.Now())
	}
	c.stir()
}

// pingOnce sends a ping, unless an earlier ping is unanswered.
func (c *conn) pingOnce() {
	c.mu.Lock()
	unanswered := len(c.pings) > 0
	c.mu.Unlock()
	if !unanswered {
		c.prime(wire.XidPing, &sdk.Op{Kind: sdk.OpPing})
	}
}

// awaitsWrite reports whether a request is unanswered that the client could not repeat on another connection.
func (c *conn) awaitsWrite() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.calls, func(call *call) bool { return !repeatable(call.kind) })
}

func (c *conn) stir() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// serve reads until the connection breaks, which is no error, or the session is over, which is. It returns when the
// writer has ended too and every call has its answer.
func (c *conn) serve(ctx context.Context, memory *memory) error {
	stop := context.AfterFunc(ctx, c.fail)
	defer stop()
	var writer sync.WaitGroup
	writer.Go(c.write)
	err := c.read(memory)
	c.fail()
	writer.Wait()
	if errors.Is(err, sdk.CodeAuthFailed) {
		return err
	}
	if c.unadmitted {
		return fmt.Errorf("%w: %w", sdk.CodeAuthFailed, sdk.CodeAuthRequired)
	}
	return ctx.Err()
}

// fail breaks the connection: what is unanswered is lost.
func (c *conn) fail() { c.failWith(sdk.CodeConnectionLoss) }

// failWith breaks the connection, and gives the unanswered calls an error: errBroken if they were not written.
func (c *conn) failWith(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.broken {
		return
	}
	c.broken = true
	c.nc.Close()
	close(c.dead)
	for _, call := range c.calls {
		if call.written() {
			call.finish(err)
		} else {
			call.finish(errBroken)
		}
	}
	c.calls = nil
}

// write sends what is in line, everything at once, and a ping when there is nothing for long.
func (c *conn) write() {
	ping := time.NewTimer(c.idle)
	defer ping.Stop()
	var spare []byte
	for {
		select {
		case <-c.dead:
			return
		case <-ping.C:
			c.prime(wire.XidPing, &sdk.Op{Kind: sdk.OpPing})
		case <-c.wake:
		}
		if c.isBusy() { // the scheduler runs the writer right after the first caller, which would cost a system call for each
			runtime.Gosched()
		}
		batch := c.takeBatch(spare)
		if spare = batch; len(batch) == 0 {
			continue
		}
		if _, err := c.nc.Write(batch); err != nil {
			c.fail()
			return
		}
		ping.Reset(c.idle)
	}
}

// isBusy reports whether the program has several requests in flight, so that more are likely to follow at once.
func (c *conn) isBusy() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.calls) > 1
}

// takeBatch returns the frames that are in line, and begins a new line in spare. It drops the calls whose contexts have
// ended.
func (c *conn) takeBatch(spare []byte) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.broken {
		return nil
	}
	out := c.out
	c.out = spare[:0]
	first := len(c.calls)
	for first > 0 && !c.calls[first-1].written() {
		first--
	}
	kept, batch, rest := c.calls[:first], out[:0], 0
	for _, call := range c.calls[first:] {
		if call.claim() {
			kept = append(kept, call)
		} else {
			batch, rest = append(batch, out[rest:call.from]...), call.to
		}
	}
	clear(c.calls[len(kept):])
	c.calls = kept
	return append(batch, out[rest:]...)
}

// read takes replies and events as they come until there is something wrong.
func (c *conn) read(memory *memory) error {
	for {
		frame, err := c.frames.Next()
		if err != nil {
			c.refuseLongReply(err)
			if c.frames.SaidGoodbye() {
				c.failWith(errBroken)
			}
			return err
		}
		c.progress.endFrame()
		h, body, err := wire.DecodeReplyHeader(frame)
		if err == nil {
			err = c.take(h, body, memory)
		}
		if err != nil {
			return err
		}
	}
}

// longReply is the error for a reply of that many bytes.
type longReply int32

func (n longReply) Unwrap() error { return sdk.CodeMarshallingError }
func (n longReply) Error() string {
	return fmt.Sprintf("the reply has %d bytes, and this client accepts at most %d", int32(n), replyLimit)
}

// refuseLongReply fails a read whose reply exceeds the limit. After a connection loss the client would send it again, and
// lose each connection in the same way.
func (c *conn) refuseLongReply(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if long, ok := errors.AsType[*wire.FrameError](err); ok && long.Length > 0 && len(c.calls) > 0 && !c.calls[0].kind.Writes() {
		c.calls[0].finish(longReply(long.Length))
		c.calls = c.calls[1:]
	}
}

func (c *conn) take(h wire.ReplyHeader, body []byte, memory *memory) error {
	c.unadmitted = h.Code == sdk.CodeAuthRequired
	switch h.Xid {
	case wire.XidPing:
		c.answerPing(memory, h.Zxid)
		return nil
	case wire.XidSetWatches:
		if c.restoring--; c.restoring == 0 {
			memory.restored(h.Zxid)
		}
		return nil
	case wire.XidAuth:
		return h.Code.Err()
	case wire.XidEvent:
		event, err := wire.DecodeEvent(h, body)
		if err == nil {
			memory.takeEvent(event, c.restoring > 0)
		}
		return err
	}
	return c.answer(h, body, memory)
}

// answer gives the reply to the first call in line, whose it must be.
func (c *conn) answer(h wire.ReplyHeader, body []byte, memory *memory) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.calls) == 0 || c.calls[0].xid != h.Xid {
		return fmt.Errorf("reply to request %d out of order", h.Xid)
	}
	call := c.calls[0]
	if err := wire.DecodeReply(h, call.kind, body, &call.reply); err != nil {
		return err
	}
	c.calls[0], c.calls = nil, c.calls[1:] // or the array would keep the reply
	memory.saw(h.Zxid)
	c.heard(memory, call.sent, h.Zxid)
	if call.watch != nil {
		call.watch.set(&memory.watches, call, h.Code)
	}
	call.finish(h.Code.Err())
	return nil
}

// answerPing notes the reply to the first of the unanswered pings.
func (c *conn) answerPing(memory *memory, zxid int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.pings) > 0 {
		c.heard(memory, c.pings[0], zxid)
		c.pings = c.pings[1:]
	}
}

// heard notes that the server has replied to a request that was sent at a time.
func (c *conn) heard(memory *memory, sent time.Time, zxid int64) {
	memory.confirm(sent, c.expiry)
	c.progress.replied(sent)
	if c.restoring == 0 {
		memory.complete(sent)
		memory.continuity.advance(zxid)
	}
}

// patient is a connection on which the other side must not stay silent for longer than limit.
type patient struct {
	net.Conn
	limit time.Duration
}

func (p *patient) Read(b []byte) (int, error) {
	if err := p.SetReadDeadline(time.Now().Add(p.limit)); err != nil {
		return 0, err
	}
	return p.Conn.Read(b)
}

func (p *patient) Write(b []byte) (int, error) {
	if err := p.SetWriteDeadline(time.Now().Add(p.limit)); err != nil {
		return 0, err
	}
	return p.Conn.Write(b)
}
