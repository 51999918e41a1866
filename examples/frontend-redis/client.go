package main

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

const (
	writeTime = 10 * time.Second
	goodbye   = 2 * time.Second
)

var errQuit = errors.New("client said goodbye")

// client is one connection. Its own goroutine reads, works and answers. One more watches the session, and one follows the
// feed once the client has subscribed. All of them end with serve.
type client struct {
	conn    net.Conn
	host    sdk.Host
	caller  *sdk.Caller        // makes the calls on the client's session, and keeps the session alive
	who     []sdk.Identity     // that AUTH has proved
	replace context.CancelFunc // lets the connection outlive the session
	keys    keys
	hangUp  context.CancelCauseFunc // ends run

	pipeline pipeline // the commands that are read and not done yet
	batch    *batch   // between MULTI and EXEC, else nil
	watched  watched  // for the next EXEC

	mu   sync.Mutex // guards out and subs; run holds it except while it waits for the client
	out  *bufio.Writer
	subs subscriptions // what the client listens to
}

// serve talks with one client until it hangs up, its session ends, or ctx does.
func serve(ctx context.Context, conn net.Conn, host sdk.Host, k keys) {
	defer conn.Close()
	talk, hangUp := context.WithCancelCause(ctx)
	defer hangUp(nil)
	c := &client{conn: conn, out: bufio.NewWriter(impatient{conn}), host: host, keys: k, hangUp: hangUp}
	if err := c.open(talk, nil); err != nil {
		_, _ = conn.Write(failure("ERR " + err.Error()))
		return
	}
	context.AfterFunc(talk, func() { _ = conn.SetReadDeadline(time.Now()) }) // ends a read that waits
	if err := c.run(talk); expected(err) || ctx.Err() != nil {
		slog.Debug("connection ended", "client", conn.RemoteAddr().String(), "error", err)
	} else {
		slog.Info("connection ended", "client", conn.RemoteAddr().String(), "error", err)
	}
	c.end(context.WithoutCancel(ctx))
}

// open gives the client a session with these identities, and ends the one that it had. The connection ends with the session,
// as when the login is revoked.
func (c *client) open(ctx context.Context, who []sdk.Identity) error {
	address, _, _ := net.SplitHostPort(c.conn.RemoteAddr().String())
	session, err := c.host.Open(ctx, sdk.Login{Timeout: sessionTimeout, Identities: who, Address: address})
	if err != nil {
		return err
	}
	if c.caller != nil {
		c.mu.Unlock() // the follower of an earlier subscription may be waiting for it
		c.end(ctx)
		c.mu.Lock()
	}
	caller := sdk.NewCaller(session)
	current, replace := context.WithCancel(ctx)
	c.caller, c.who, c.replace, c.subs = caller, who, replace, subscriptions{}
	c.keys.user = userPart(who)
	go func() {
		select {
		case <-caller.Done():
			if current.Err() == nil {
				c.hangUp(caller.Err())
			}
		case <-current.Done():
		}
	}()
	return nil
}

func expected(err error) bool {
	return errors.Is(err, errQuit) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed) ||
		errors.Is(err, syscall.ECONNRESET)
}

// end ends the session at once, so that its time-out need not, and the feed.
func (c *client) end(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, goodbye)
	defer cancel()
	c.replace()
	c.subs.close()
	_ = c.caller.Close(ctx)
}

// run does one command after the other.
func (c *client) run(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	in := newRequests(readerFunc(func(p []byte) (int, error) { return c.read(ctx, p) }))
	for {
		words, err := in.next()
		if errors.Is(err, errProtocol) {
			err = errors.Join(err, c.drain(ctx), c.say(failure("ERR "+err.Error())))
		} else if err == nil && len(words) > 0 {
			err = c.handle(ctx, words)
		}
		if err != nil {
			return errors.Join(err, c.out.Flush())
		}
	}
}

// read waits for more bytes of the client. First it answers all commands so far: those that came together get one write.
func (c *client) read(ctx context.Context, p []byte) (int, error) {
	if err := errors.Join(c.drain(ctx), c.out.Flush()); err != nil {
		return 0, err
	}
	c.mu.Unlock()
	defer c.mu.Lock()
	n, err := c.conn.Read(p)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return n, err
}

// say adds a reply to those that the client gets next.
func (c *client) say(r reply) error {
	_, err := c.out.Write(r)
	return err
}

// readerFunc makes an io.Reader of a function.
type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// impatient gives up a client that does not read for writeTime.
type impatient struct{ conn net.Conn }

func (w impatient) Write(p []byte) (int, error) {
	_ = w.conn.SetWriteDeadline(time.Now().Add(writeTime))
	return w.conn.Write(p)
}
