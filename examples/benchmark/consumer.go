package main

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk/mirror/natsmirror"
)

// withConsumer is the extra kind that has a durable subscription.
const withConsumer = "grove-consumer"

// grovesWithConsumer returns Grove with a durable subscriber of all changes at its first server.
func grovesWithConsumer(program string) kind {
	k := groves(program)
	k.name = withConsumer
	k.extra = true
	k.attach = consume
	return k
}

// consumer is a durable subscriber with the default options of the library.
type consumer struct {
	gaps       atomic.Int64
	rootWrites chan struct{} // has a value after a change of the root, which no load writes
}

// consume starts the consumer, and makes the cluster wait for it after each load.
func consume(ctx context.Context, c *cluster) (stop func(), err error) {
	conn, err := nats.Connect("nats://"+c.servers[0].nats, nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1))
	if err != nil {
		return nil, err
	}
	s := &consumer{rootWrites: make(chan struct{}, 1)}
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	ended := make(chan error, 1)
	go func() { // stop waits for it
		ended <- natsmirror.Subscribe(running, conn, "benchmark", []string{"/"}, natsmirror.Options{OnGap: s.countGap}, s.handle)
	}()
	published := c.settle
	c.settle = func(ctx context.Context, servers []*server) error {
		if err := s.catchUp(ctx, c); err != nil {
			return err
		}
		return published(ctx, servers)
	}
	return func() {
		cancel()
		<-ended
		conn.Close()
	}, nil
}

func (s *consumer) countGap() error {
	s.gaps.Add(1)
	return nil
}

func (s *consumer) handle(change natsmirror.StreamChange) error {
	if change.Path == "/" {
		select {
		case s.rootWrites <- struct{}{}:
		default:
		}
	}
	return nil
}

// catchUp writes the root, and waits until the consumer has that change. It fails if the consumer has missed changes,
// because the load was then cheaper than it should be.
func (s *consumer) catchUp(ctx context.Context, c *cluster) error {
	select {
	case <-s.rootWrites: // from a repeated attempt of the last call
	default:
	}
	err := until(ctx, "the consumer has all changes", func(ctx context.Context) bool {
		_ = c.speaks.write(ctx, c.servers[0].client) // the next attempt writes again
		select {
		case <-s.rootWrites:
			return true
		case <-ctx.Done():
			return false
		}
	})
	if err == nil && s.gaps.Load() > 1 { // a new subscription begins with a gap
		return errors.New("the consumer has missed changes")
	}
	return err
}
