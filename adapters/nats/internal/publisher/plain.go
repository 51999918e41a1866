package publisher

import (
	"context"
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// RunPlain publishes without JetStream until ctx ends or something fails, and returns how many messages it has sent. Only
// subscribers that are connected receive them.
//
// The first attempt publishes a gap for all earlier changes. A later attempt continues after the last message that the NATS
// server has received, so an outage of that server loses nothing while this process runs.
func (p *Publisher) RunPlain(ctx context.Context, c Config, conn *nats.Conn) (sent int, err error) {
	out := &plainSink{conn: conn, counters: &p.counters, save: func(at message.Position) { p.plainPosition = &at }}
	f := p.newFollower(c, int(conn.MaxPayload()))
	f.sink = out
	if p.plainPosition == nil {
		status, err := c.Host.Status(ctx)
		if err != nil {
			return 0, fmt.Errorf("status: %w", err)
		}
		if err := f.send(f.Format.Gap(0, status.Zxid, false), 0); err != nil {
			return 0, err
		}
		if err := out.checkpoint(ctx, message.After(status.Zxid)); err != nil {
			return 0, err
		}
	}
	f.position = *p.plainPosition
	err = f.run(ctx)
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return out.sent, err
}

// plainSink publishes on a connection, without a stream.
type plainSink struct {
	conn     *nats.Conn
	counters *counters
	save     func(message.Position) // is called with each position that the server has confirmed
	sent     int
	last     commit // of the last message
}

func (s *plainSink) publish(msg *message.Message) error {
	if err := s.conn.PublishMsg(msg.NATS()); err != nil {
		return fmt.Errorf("publish: %w", err)
	}
	s.sent++
	s.last = commit{msg.At.Zxid, msg.Time}
	s.counters.sent.Add(1)
	return nil
}

// checkpoint waits until the server has received all messages, and saves the position.
func (s *plainSink) checkpoint(ctx context.Context, at message.Position) error {
	ctx, cancel := context.WithTimeout(ctx, jsapi.PublishTimeout)
	defer cancel()
	if err := s.conn.FlushWithContext(ctx); err != nil {
		return fmt.Errorf("flush: %w", err)
	}
	s.save(at)
	for s.counters.acked.Load() < s.counters.sent.Load() {
		s.counters.ack(s.last)
	}
	return nil
}
