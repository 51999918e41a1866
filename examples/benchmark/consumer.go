package main

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// withConsumer is the extra kind whose shared stream is awake.
const withConsumer = "grove-consumer"

// The stream and the durable consumer of that kind.
const streamName, consumerName = "GROVE", "benchmark"

// grovesWithConsumer returns Grove with a durable consumer of all changes at its first server, which acknowledges each.
func grovesWithConsumer(program string) kind {
	k := groves(program)
	k.name, k.extra, k.attach = withConsumer, true, consume
	return k
}

// consume starts the consumer, and makes the cluster wait for it after each load.
func consume(ctx context.Context, c *cluster) (stop func(), err error) {
	conn, err := nats.Connect("nats://"+c.servers[0].nats, nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1))
	if err != nil {
		return nil, err
	}
	js, err := jetstream.New(conn)
	if err != nil {
		return conn.Close, err
	}
	err = until(ctx, "the consumer runs", func(ctx context.Context) bool {
		consumer, err := js.CreateOrUpdateConsumer(ctx, streamName, jetstream.ConsumerConfig{Durable: consumerName, AckWait: 5 * time.Second})
		if err == nil {
			_, err = consumer.Consume(func(msg jetstream.Msg) { _ = msg.Ack() }) // the message comes again after a failure
		}
		return err == nil
	})
	published := c.settle
	c.settle = func(ctx context.Context, servers []*server) error {
		if err := published(ctx, servers); err != nil {
			return err
		}
		return until(ctx, "the consumer has all changes", func(ctx context.Context) bool {
			consumer, err := js.Consumer(ctx, streamName, consumerName)
			return err == nil && consumer.CachedInfo().NumPending == 0 && consumer.CachedInfo().NumAckPending == 0
		})
	}
	return conn.Close, err
}
