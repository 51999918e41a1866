package publisher

import (
	"context"
	"fmt"
	"math"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// An operator may change the size limit of a message while the publisher runs. After the limit was lowered, the stream
// rejects a message, which ends the attempt, and the next attempt reads the new limit. To notice that the limit was raised,
// the follower reads it again before it truncates or skips a message.

// checkMessageLimit refuses a stream that cannot hold even a gap marker.
func checkMessageLimit(format message.Format, stream string) error {
	if size, fits := format.Fits(format.Gap(math.MaxInt64, math.MaxInt64, true)); !fits {
		return fmt.Errorf("%w: %s takes messages of %d bytes, and the publisher needs %d: raise max_msg_size",
			jsapi.ErrUnusable, stream, format.MaxPayload, size)
	}
	return nil
}

// build calls newMessage with the follower's format. If the result is truncated or too large, and the limit was raised in
// the meantime, it calls newMessage again with the new limit.
func (f *follower) build(ctx context.Context, newMessage func(message.Format) *message.Message) *message.Message {
	msg := newMessage(f.Format)
	if _, fits := f.Format.Fits(msg); fits && !msg.Truncated || f.refreshLimit == nil {
		return msg
	}
	if limit := f.refreshLimit(ctx, f.Format.MaxPayload); limit > f.Format.MaxPayload {
		f.Format.MaxPayload = limit
		return newMessage(f.Format)
	}
	return msg
}
