package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"
)

// subscriber is a plain NATS subscription to all that Grove publishes.
type subscriber struct {
	conn         *nats.Conn
	subscription *nats.Subscription
	gaps         int // read it after finish
}

// subscribe calls changed with the data of each message about a changed node. One goroutine makes the calls, until finish
// returns. The caller closes the connection.
func subscribe(address string, changed func(data []byte)) (s *subscriber, err error) {
	s = &subscriber{}
	if s.conn, err = nats.Connect("nats://"+address, nats.NoReconnect()); err != nil {
		return nil, err
	}
	s.subscription, err = s.conn.Subscribe("grove.>", func(msg *nats.Msg) {
		switch {
		case msg.Subject == "grove.gap":
			s.gaps++
		case strings.HasPrefix(msg.Subject, "grove.changed."):
			changed(msg.Data)
		}
	})
	if err == nil {
		err = errors.Join(s.subscription.SetPendingLimits(-1, -1), s.conn.Flush())
	}
	if err != nil {
		s.conn.Close()
		return nil, err
	}
	return s, nil
}

// finish waits until the cluster has published all changes and the subscriber has handled them.
func (s *subscriber) finish(ctx context.Context, c *cluster) error {
	if err := c.settled(ctx); err != nil {
		return err
	}
	handled := make(chan struct{})
	s.subscription.SetClosedHandler(func(string) { close(handled) })
	if err := errors.Join(s.conn.Flush(), s.subscription.Drain()); err != nil {
		return fmt.Errorf("subscriber: %w", err)
	}
	select {
	case <-handled:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
