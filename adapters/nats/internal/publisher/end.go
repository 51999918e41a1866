package publisher

import (
	"context"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// StreamEnd returns the sequence number of a stream's last message, and the zxid that the stream has reached there. Every
// change with a larger zxid has, or will get, a larger sequence number.
func StreamEnd(ctx context.Context, stream jetstream.Stream, signer message.Signer) (sequence uint64, zxid int64, err error) {
	end, err := tailReader{stream: stream, signer: signer, foundForeign: func(_, _ uint64) {}}.findTail(ctx)
	return end.last, end.position.Zxid, err
}
