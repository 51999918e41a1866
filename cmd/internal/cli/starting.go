package cli

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/network"
	"github.com/grove-coordination/grove/sdk/client"
)

// startPause is the time between two attempts to use servers that are starting.
const startPause = 200 * time.Millisecond

// AwaitStart calls try. With --retry it calls it again while starting reports true for its error, until --timeout has passed
// or ctx ends. It returns the last error.
func (c *Connection) AwaitStart(ctx context.Context, starting func(error) bool, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	for {
		err := try()
		if err == nil || !c.retry || !starting(err) {
			return err
		}
		select {
		case <-time.After(startPause):
		case <-ctx.Done():
			return err
		}
	}
}

// Dial opens a session. With --retry it waits for servers that do not listen yet.
func (c *Connection) Dial(ctx context.Context, config client.Config) (session *client.Client, err error) {
	err = c.AwaitStart(ctx, IsUnreachable, func() (err error) {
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
