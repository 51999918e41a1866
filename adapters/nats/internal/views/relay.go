package views

import (
	"context"

	"github.com/grove-coordination/grove/adapters/nats/internal/fanout"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk"
)

// relay publishes the changes after a zxid that the login's clients subscribe to, until something fails. It never tries
// again, so it repeats nothing.
func (w *view) relay(after int64, out publisher.Sender) error {
	changes := w.newReader(message.After(after), func(ctx context.Context, r fanout.Reader) (sdk.Feed, error) {
		return w.subscribers.Follow(ctx, w.loginAccount.Account(), r)
	})
	defer changes.close()
	changes.hears = w.loginAccount.Hears
	var header []byte
	for {
		msg, err := changes.next(w.life)
		if msg != nil {
			header = msg.AppendHeader(header[:0], msg.ID(), nil)
			err = out.Send(publisher.Wire{Subject: msg.Subject, Header: header, Body: msg.Data})
		}
		if err == nil && len(changes.unread) == 0 {
			err = out.Flush()
		}
		if err != nil {
			return err
		}
	}
}
