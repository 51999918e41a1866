package cli

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/sdk/client"
)

// startPause is the time between two attempts to use servers that are starting.
const startPause = 200 * time.Millisecond

// ErrStarting marks the error of a server that answers, but cannot do the work yet.
var ErrStarting = errors.New("the server does not serve clients")

// Retries reports whether the user has set --retry.
func (c *Connection) Retries() bool { return c.retry }

// AwaitStart calls try. With --retry it calls it again while starting reports true for its error, until --timeout has passed
// or ctx ends. It returns the last error, or the one before it if the timeout has cut the last attempt short.
func (c *Connection) AwaitStart(ctx context.Context, starting func(error) bool, try func() error) error {
	end := time.Now().Add(c.Timeout - startPause/2) // a later attempt has too little time to tell a cause
	for last := error(nil); ; {
		err := try()
		switch {
		case err == nil || !c.retry || !starting(err):
			return err
		case last != nil && time.Now().After(end):
			return last
		}
		select {
		case <-time.After(min(startPause, time.Until(end)+startPause/2)):
		case <-ctx.Done():
			return err
		}
		if last = err; time.Now().After(end) {
			return err
		}
	}
}

// Dial opens a session. With --retry it waits for servers that do not listen yet.
func (c *Connection) Dial(ctx context.Context, config client.Config) (session *client.Client, err error) {
	config.OnUnknownOutcome = c.onUnknownOutcome
	err = c.AwaitStart(ctx, IsDown, func() (err error) {
		session, err = network.DialSession(ctx, config)
		return err
	})
	return session, err
}

// IsUnreachable reports whether no connection came about. A failed TLS handshake or login is another error.
func IsUnreachable(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return ok && failed.Op == "dial"
}

// IsDown reports whether no server listens, or the connection has ended without a word. A proxy in front of a server that
// is not running does that, as the one for a container's port.
func IsDown(err error) bool {
	if errors.Is(err, client.ErrNoSession) { // the client waits for a session by itself
		return false
	}
	// net/http does not export its error for a connection that ends before the request is sent.
	if err != nil && strings.HasSuffix(err.Error(), "http: server closed idle connection") {
		return true
	}
	return IsUnreachable(err) || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// IsStarting reports whether a request without a session may succeed later: the server is down, is silent, or has said so.
func IsStarting(err error) bool {
	return IsDown(err) || errors.Is(err, ErrStarting) || errors.Is(err, context.DeadlineExceeded)
}

// Await calls request with the address of the admin port. With --retry it looks for the port and calls request again while
// the server is starting.
func (a *AdminClient) Await(ctx context.Context, request func(address string) error) error {
	return a.conn.AwaitStart(ctx, IsStarting, func() error {
		address, err := a.Locate(ctx)
		if err != nil {
			return err
		}
		return request(address)
	})
}
