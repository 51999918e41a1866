package natsmirror

import (
	"context"

	"github.com/nats-io/nats.go"
)

// inbox sends one request at a time, and stops listening when it gives up a request. NATS then tells Grove that nobody has
// heard the reply, and the next process gets those changes at once. The connection's own inbox would hear and drop them.
type inbox struct {
	conn         *nats.Conn
	subscription *nats.Subscription // nil while it does not listen
	replies      chan *nats.Msg
}

// request is a requester.
func (i *inbox) request(ctx context.Context, subject string, body []byte) (_ *nats.Msg, err error) {
	if i.subscription == nil {
		i.replies = make(chan *nats.Msg, 1)
		if i.subscription, err = i.conn.ChanSubscribe(i.conn.NewInbox(), i.replies); err != nil {
			return nil, err
		}
	}
	if err := i.conn.PublishRequest(subject, i.subscription.Subject, body); err != nil {
		return nil, err
	}
	select {
	case reply := <-i.replies:
		if reply.Header.Get("Status") == "503" {
			return nil, nats.ErrNoResponders
		}
		return reply, nil
	case <-ctx.Done():
		i.close()
		return nil, ctx.Err()
	}
}

func (i *inbox) close() {
	_ = i.subscription.Unsubscribe() // it fails only for nil, and on a closed connection
	i.subscription = nil
}
