package main

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// withConsumer is the extra kind whose shared stream is awake.
const withConsumer = "grove-consumer"

// withBulkConsumer is the extra kind whose consumer has the policy AckAll.
const withBulkConsumer = "grove-ack-all"

// ackEvery is the number of messages that the consumer with AckAll acknowledges together, unless it has caught up.
const ackEvery = 100

// The stream and the durable consumer of these kinds.
const streamName, consumerName = "GROVE", "benchmark"

// grovesWithConsumer returns Grove with a durable consumer of all changes at its first server, which acknowledges each.
func grovesWithConsumer(program string) kind {
	return grovesWithPolicy(program, withConsumer, jetstream.AckExplicitPolicy)
}

// grovesWithBulkConsumer returns Grove with a consumer that acknowledges many changes together.
func grovesWithBulkConsumer(program string) kind {
	return grovesWithPolicy(program, withBulkConsumer, jetstream.AckAllPolicy)
}

func grovesWithPolicy(program, name string, policy jetstream.AckPolicy) kind {
	k := groves(program)
	k.name, k.extra = name, true
	k.attach = func(ctx context.Context, c *cluster) (stop func(), err error) { return consume(ctx, c, policy) }
	return k
}

// acknowledge leaves out the messages that a later ack covers.
func acknowledge(msg jetstream.Msg, policy jetstream.AckPolicy) {
	if policy == jetstream.AckAllPolicy {
		if m, err := msg.Metadata(); err == nil && m.NumPending > 0 && m.Sequence.Consumer%ackEvery != 0 {
			return
		}
	}
	_ = msg.Ack() // the message comes again after a failure
}

// consume starts the consumer, and makes the cluster wait for it after each load.
func consume(ctx context.Context, c *cluster, policy jetstream.AckPolicy) (stop func(), err error) {
	conn, err := nats.Connect("nats://"+c.servers[0].nats, nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1))
	if err != nil {
		return nil, err
	}
	js, err := jetstream.New(conn)
	if err != nil {
		return conn.Close, err
	}
	err = until(ctx, "the consumer runs", func(ctx context.Context) bool {
		config := jetstream.ConsumerConfig{Durable: consumerName, AckWait: 5 * time.Second, AckPolicy: policy}
		consumer, err := js.CreateOrUpdateConsumer(ctx, streamName, config)
		if err == nil {
			_, err = consumer.Consume(func(msg jetstream.Msg) { acknowledge(msg, policy) })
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
