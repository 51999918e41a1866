package nats

import (
	"context"

	"github.com/nats-io/nats.go"
)

// subscription gives messages in the order of their arrival.
type subscription interface {
	NextMsgWithContext(ctx context.Context) (*nats.Msg, error)
}

// subscribe subscribes to filters that have no subject in common, until the connection is closed.
func subscribe(conn *nats.Conn, filters []string) (subscription, error) {
	if len(filters) == 1 {
		return conn.SubscribeSync(filters[0])
	}
	s := &jointSubscription{messages: make(chan *nats.Msg, nats.DefaultMaxChanLen), closed: conn.StatusChanged(nats.CLOSED)}
	for _, filter := range filters {
		part, err := conn.ChanSubscribe(filter, s.messages)
		if err != nil {
			return nil, err
		}
		s.parts = append(s.parts, part)
	}
	return s, nil
}

// jointSubscription has several filters. They share a channel, which the connection's only reader fills, so the messages
// keep their order. It holds at most nats.DefaultMaxChanLen of them.
type jointSubscription struct {
	parts    []*nats.Subscription
	messages chan *nats.Msg
	closed   <-chan nats.Status
}

// NextMsgWithContext returns the next message. Its errors are those of a [nats.Subscription].
func (s *jointSubscription) NextMsgWithContext(ctx context.Context) (*nats.Msg, error) {
	for _, part := range s.parts {
		switch dropped, err := part.Dropped(); {
		case err != nil:
			return nil, nats.ErrConnectionClosed // nothing else ends a part
		case dropped > 0:
			return nil, nats.ErrSlowConsumer
		}
	}
	select {
	case msg := <-s.messages:
		return msg, nil
	case <-s.closed:
		return nil, nats.ErrConnectionClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
