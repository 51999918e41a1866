package views

import (
	"context"
	"slices"

	"github.com/grove-coordination/grove/adapters/nats/internal/takeover"
	"github.com/grove-coordination/grove/sdk"
)

// withTakeover returns next after the takeover of the login's consumers.
func (w *view) withTakeover(next takeover.Next) takeover.Next {
	if w.Consumers == nil {
		return next
	}
	c := w.Takeover
	c.Next, c.Locate = next, w.locateConsumer
	c.Subscriber = func(context.Context) (sdk.Subscriber, error) { return sdk.Subscriber{Who: w.host.who}, nil }
	t := takeover.New(c)
	w.stops = append(w.stops, t.Close)
	return t.Next
}

// locateConsumer returns the stream that the login's JetStream requests for a consumer reach. It adds no stream.
func (w *view) locateConsumer(ctx context.Context, name string) (takeover.Source, error) {
	if w.shared || slices.Contains(w.kept, name) {
		return w.Source(0, w.account)
	}
	own, err := w.streamOf(ctx, false)
	if err != nil || own.ID == 0 {
		return takeover.Source{}, err
	}
	return w.Source(own.ID, w.account)
}
