package client

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/grove-coordination/grove/sdk"
)

// ErrClosed is returned by calls after Close.
var ErrClosed = errors.New("client is closed")

// Client is one session. All methods may be called by many goroutines at once.
type Client struct {
	dialer  *dialer
	memory  *memory
	notes   noteSupport
	warn    func(sdk.Warning)  // may be nil
	unknown func(sdk.Op)       // may be nil
	stop    context.CancelFunc // ends run
	done    chan struct{}      // closed when run has ended

	mu      sync.Mutex    // guards what follows
	conn    *conn         // nil while there is none
	changed chan struct{} // closed, and made anew, whenever conn or closing changes
	closing bool
	moving  bool  // the last server has said goodbye, and there is no new connection yet
	err     error // why the session is over, set before done is closed

	tasks   sync.WaitGroup // see background
	lasting chan struct{}  // holds one while lasting watches are added or removed on the server
}

// Dial opens a session. It gives up at once when nobody listens at any of the addresses; while servers are there but
// give no session, as without a quorum, it tries until ctx ends. If ctx has no deadline, it tries servers that finish no
// TLS handshake only for about Config.Timeout. The session outlives ctx.
func Dial(ctx context.Context, config Config) (*Client, error) {
	config, err := config.withDefaults()
	if err != nil {
		return nil, err
	}
	c := &Client{
		memory:  newMemory(),
		notes:   noteSupport{turn: make(chan struct{}, 1)},
		warn:    config.OnWarning,
		unknown: config.OnUnknownOutcome,
		done:    make(chan struct{}),
		changed: make(chan struct{}),
		lasting: make(chan struct{}, 1),
	}
	c.dialer = newDialer(config, c.memory)
	first, err := c.dialer.connect(ctx, true)
	if err != nil {
		return nil, err
	}
	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	c.stop = stop
	c.attach(first)
	go c.run(life, first)
	return c, nil
}

// run serves one connection after another, the attached one first, until the session is over. It is the goroutine
// that reads.
func (c *Client) run(ctx context.Context, conn *conn) {
	for {
		f := &failover{dialer: c.dialer, conn: conn, current: c.dialer.last, next: make(chan []attempt, 1)}
		serving, stop := context.WithCancel(ctx)
		c.background(func() { f.run(serving) })
		err := conn.serve(ctx, c.memory)
		stop()
		c.dialer.first = f.firstAttempts()
		c.attach(nil)
		if err == nil {
			conn, err = c.dialer.connect(ctx, false)
		}
		if err != nil {
			c.end(err)
			return
		}
		c.attach(conn)
	}
}

// attach shows the connection, or that there is none, to the calls that wait.
func (c *Client) attach(conn *conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.moving = conn == nil && c.conn != nil && c.conn.frames.SaidGoodbye()
	c.conn = conn
	c.wake()
}

// wake tells the calls that wait to look again. The caller holds mu.
func (c *Client) wake() {
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *Client) end(err error) {
	c.mu.Lock()
	if c.closing {
		err = ErrClosed
	}
	c.err = err
	c.wake()
	c.mu.Unlock()
	c.stop()
	c.memory.watches.close()
	close(c.done)
}

// connection waits for one.
func (c *Client) connection(ctx context.Context) (*conn, error) {
	for {
		c.mu.Lock()
		conn, changed, closing := c.conn, c.changed, c.closing
		c.mu.Unlock()
		switch {
		case closing:
			return nil, ErrClosed
		case conn != nil:
			return conn, nil
		}
		select {
		case <-changed:
		case <-c.done:
			return nil, c.Err()
		case <-ctx.Done():
			return nil, fmt.Errorf("not connected: %w", ctx.Err())
		}
	}
}

// do sends one operation and waits for its reply. It sends it again when the connection has broken and the operation
// changes nothing. A watch, when there is one, is set if the reply says so.
func (c *Client) do(ctx context.Context, op *sdk.Op, watch watcher) (sdk.Message, error) {
	for {
		conn, err := c.connection(ctx)
		if err != nil {
			return sdk.Message{}, failure(op, err)
		}
		if ctx.Err() != nil {
			return sdk.Message{}, failure(op, ctx.Err())
		}
		call, err := c.send(ctx, conn, op, watch)
		switch {
		case errors.Is(err, errBroken): // nothing was sent
			c.lost(ctx, conn)
			continue
		case err != nil:
			return sdk.Message{}, failure(op, err)
		}
		question := c.askForWarnings(conn, op, call)
		m, err := call.wait()
		if errors.Is(err, errBroken) {
			c.lost(ctx, conn)
			continue
		}
		if question != nil && err == nil {
			m.Result.Warnings = c.takeWarnings(question)
		}
		switch {
		case op.Kind.Info().Reads && m.Code == sdk.CodeNoAuth:
			m.Result.Refusal = conn.refusalOfRead(ctx, call)
		case !repeatable(op.Kind) && (op.Kind != sdk.OpReconfig || sdk.NoteFor(ctx, op) != nil) && mayBeRefusal(&m):
			m.Result.Refusal = conn.refusalOf(ctx, call)
		}
		if m.Result.Refusal != nil && err != nil {
			err = m.Result.Refusal
		}
		switch {
		case !call.lost(err):
			return m, failure(op, err)
		case !repeatable(op.Kind):
			if c.unknown != nil {
				c.unknown(*op)
			}
			return m, failure(op, unknownOutcome{err})
		case ctx.Err() != nil:
			return m, failure(op, err)
		}
		c.lost(ctx, conn)
	}
}

// lost waits until the broken connection is no longer the one in use.
func (c *Client) lost(ctx context.Context, broken *conn) {
	for {
		c.mu.Lock()
		conn, changed := c.conn, c.changed
		c.mu.Unlock()
		if conn != broken {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// SessionID is the number of the session, which is the owner of its ephemeral nodes.
func (c *Client) SessionID() int64 { return c.dialer.sessionID() }

// LastZxid returns the zxid of the latest reply. Later reads see every change up to it, so it suits [sdk.OpCheckBelow].
func (c *Client) LastZxid() int64 { return c.dialer.memory.zxid.Load() }

// Done is closed when the session is over.
func (c *Client) Done() <-chan struct{} { return c.done }

// Err tells why the session is over: ErrClosed, sdk.CodeSessionExpired or sdk.CodeAuthFailed. It is nil before that.
func (c *Client) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// Close ends the session, with its ephemeral nodes and watches, behind the calls already made. The error says that
// the server did not confirm it; then the session ends by its time-out. A closed client stays closed: closing it
// again does nothing.
func (c *Client) Close() error {
	if !c.shut() {
		<-c.done
		return nil
	}
	err := c.closeSession()
	c.stop()
	<-c.done
	c.tasks.Wait()
	return err
}

// shut refuses further calls.
func (c *Client) shut() (first bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	first = !c.closing && c.err == nil
	if first {
		c.closing = true
		c.wake()
	}
	return first
}

// background runs a task on a goroutine of its own, unless the session is over. The task ends with the session:
// every call fails then. Close waits for it.
func (c *Client) background(task func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closing && c.err == nil {
		c.tasks.Go(task)
	}
}

// closeSession ends the session at the server. It waits for another connection only after a server has said goodbye.
func (c *Client) closeSession() error {
	op := &sdk.Op{Kind: sdk.OpCloseSession}
	ctx, cancel := context.WithTimeout(context.Background(), closeWait)
	defer cancel()
	for ctx.Err() == nil {
		c.mu.Lock()
		conn, moving := c.conn, c.moving && len(c.dialer.config.Servers) > 1
		c.mu.Unlock()
		if conn != nil {
			call, err := conn.send(ctx, op, nil)
			if err == nil {
				_, err = call.wait()
			}
			if !errors.Is(err, errBroken) {
				return failure(op, err)
			}
		} else if !moving {
			break
		}
		c.lost(ctx, conn)
	}
	return failure(op, sdk.CodeConnectionLoss)
}
