package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// Run keeps a program in sessions: it opens one, calls serve with it, and opens the next when the session has expired.
// Serve makes what belongs to a session, such as its ephemeral nodes, and follows it. The context of serve ends with the
// session, and context.Cause tells why. Run closes the session when serve returns.
//
// Run returns when ctx ends, when serve returns while its session still lives, or when no session can be had: nobody
// listens at the first attempt, or the credentials are wrong. The error is that of serve, or says why there is no
// session.
func Run(ctx context.Context, config Config, serve func(ctx context.Context, c *Client) error) error {
	for first := true; ; first = false {
		c, err := redial(ctx, config, first)
		if err != nil {
			return err
		}
		expired, err := runOne(ctx, c, serve)
		if !expired || ctx.Err() != nil {
			return err
		}
	}
}

// redial opens a session. After the first one it also waits until somebody listens.
func redial(ctx context.Context, config Config, first bool) (*Client, error) {
	for wait := firstPause; ; wait = min(2*wait, longPause) {
		c, err := Dial(ctx, config)
		if err == nil || first || final(err) || ctx.Err() != nil {
			return c, err
		}
		sleep.For(ctx, wait)
	}
}

// runOne serves one session, and reports whether it has expired.
func runOne(ctx context.Context, c *Client, serve func(ctx context.Context, c *Client) error) (expired bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	followed := make(chan struct{})
	go func() {
		defer close(followed)
		select {
		case <-c.Done():
			cancel(fmt.Errorf("the session is over: %w", c.Err()))
		case <-ctx.Done():
		}
	}()
	err = serve(ctx, c)
	expired = errors.Is(c.Err(), sdk.CodeSessionExpired)
	cancel(nil)
	<-followed
	_ = c.Close() // without a reply the session ends by its time-out
	return expired, err
}
