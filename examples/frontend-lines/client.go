package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

const (
	maxLine   = 1 << 20
	writeTime = 10 * time.Second
	goodbye   = 2 * time.Second
)

var errHungUp = errors.New("client hung up")

// client is one connection. Its own goroutine asks and answers, and another one reads the lines.
type client struct {
	conn   net.Conn
	caller *sdk.Caller // makes the calls on the client's session, and keeps the session alive
	nodes  sdk.Nodes   // as that session sees them
	lines  chan string // closed when the client has hung up
}

// serve talks with one client until it hangs up, its session ends, or ctx does.
func serve(ctx context.Context, conn net.Conn, host sdk.Host) {
	defer conn.Close()
	address, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	session, err := host.Open(ctx, sdk.Login{Timeout: sessionTimeout, Address: address})
	if err != nil {
		fmt.Fprintln(conn, "ERR", err)
		return
	}
	c := &client{conn: conn, caller: sdk.NewCaller(session), lines: make(chan string)}
	c.nodes = sdk.NewNodes(c.caller)
	life, stop := context.WithCancel(context.WithoutCancel(ctx)) // ends after the session, which ctx does not
	defer stop()
	go c.read(life)
	if err := c.run(ctx); err != nil && !errors.Is(err, errHungUp) && ctx.Err() == nil {
		slog.Info("connection ended", "client", conn.RemoteAddr().String(), "error", err)
	}
	c.end(life)
}

// end ends the session at once, so that its time-out need not.
func (c *client) end(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, goodbye)
	defer cancel()
	_ = c.caller.Close(ctx)
}

// read ends when the connection does, or with ctx.
func (c *client) read(ctx context.Context) {
	defer close(c.lines)
	scanner := bufio.NewScanner(c.conn)
	scanner.Buffer(nil, maxLine)
	for scanner.Scan() {
		select {
		case c.lines <- scanner.Text():
		case <-ctx.Done():
			return
		}
	}
}

// run takes one line after the other.
func (c *client) run(ctx context.Context) error {
	for {
		select {
		case line, ok := <-c.lines:
			if !ok {
				return errHungUp
			}
			if err := c.command(ctx, line); err != nil {
				return err
			}
		case <-c.caller.Done():
			return c.caller.Err()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// say writes one line.
func (c *client) say(words ...any) error {
	_ = c.conn.SetWriteDeadline(time.Now().Add(writeTime))
	_, err := fmt.Fprintln(c.conn, words...)
	return err
}
