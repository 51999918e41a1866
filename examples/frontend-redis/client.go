package main

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"syscall"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

const (
	writeTime = 10 * time.Second
	goodbye   = 2 * time.Second
)

var errQuit = errors.New("client said goodbye")

// request is one command of the client, or why there are no more.
type request struct {
	words []string
	err   error
}

// client is one connection. Its own goroutine works and answers; one reads the commands, and one follows the
// feed once the client has subscribed. All of them end with serve.
type client struct {
	conn   net.Conn
	out    *bufio.Writer
	host   sdk.Host
	caller *sdk.Caller // makes the calls on the client's session, and keeps the session alive
	keys   keys

	requests chan request

	batch *batch        // between MULTI and EXEC, else nil
	subs  subscriptions // what the client listens to

	watched watched // for the next EXEC
}

// serve talks with one client until it hangs up, its session ends, or ctx does.
func serve(ctx context.Context, conn net.Conn, host sdk.Host, k keys) {
	defer conn.Close()
	session, err := host.Open(ctx, sdk.Login{Timeout: sessionTimeout})
	if err != nil {
		_, _ = conn.Write(failure("ERR " + err.Error()))
		return
	}
	c := &client{
		conn: conn, out: bufio.NewWriter(conn), host: host, caller: sdk.NewCaller(session), keys: k,
		requests: make(chan request, 4),
	}
	life, stop := context.WithCancel(context.WithoutCancel(ctx)) // ends after the session, which ctx does not
	defer stop()
	go c.read(life)
	if err := c.run(ctx); expected(err) || ctx.Err() != nil {
		slog.Debug("connection ended", "client", conn.RemoteAddr().String(), "error", err)
	} else {
		slog.Info("connection ended", "client", conn.RemoteAddr().String(), "error", err)
	}
	c.end(life)
}

func expected(err error) bool {
	return errors.Is(err, errQuit) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed) ||
		errors.Is(err, syscall.ECONNRESET)
}

// end ends the session at once, so that its time-out need not, and the feed.
func (c *client) end(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, goodbye)
	defer cancel()
	c.subs.close()
	_ = c.caller.Close(ctx)
}

// read ends when the connection does, or with ctx.
func (c *client) read(ctx context.Context) {
	in := newRequests(c.conn)
	for {
		words, err := in.next()
		select {
		case c.requests <- request{words, err}:
		case <-ctx.Done():
			return
		}
		if err != nil {
			return
		}
	}
}

// run does one command after the other, and tells what is new.
func (c *client) run(ctx context.Context) error {
	for {
		if len(c.requests) == 0 { // answers to what came together go together
			if err := c.flush(); err != nil {
				return err
			}
		}
		var err error
		select {
		case r := <-c.requests:
			err = c.handle(ctx, r)
		case news := <-c.subs.news:
			err = c.notify(news)
		case <-c.caller.Done():
			err = c.caller.Err()
		case <-ctx.Done():
			err = ctx.Err()
		}
		if err != nil {
			return errors.Join(err, c.flush())
		}
	}
}

func (c *client) flush() error {
	_ = c.conn.SetWriteDeadline(time.Now().Add(writeTime))
	return c.out.Flush()
}

// say answers. A client that does not read is given up when the buffer is full.
func (c *client) say(r reply) error {
	_ = c.conn.SetWriteDeadline(time.Now().Add(writeTime))
	_, err := c.out.Write(r)
	return err
}
