package watch

import (
	"context"
	"math"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/etcd/internal/events"
	"github.com/grove-coordination/grove/sdk"
)

// eventMemory is the budget.Reserver for the events of a stream. It refuses no size, because a watcher cannot ask for less.
type eventMemory struct{ call *client.Call }

func (m eventMemory) TryReserve(bytes int) bool {
	return m.call.TryReserve(min(bytes, m.call.MaxReply()))
}

func (m eventMemory) Reserve(ctx context.Context, bytes int) error {
	return m.call.Reserve(ctx, min(bytes, m.call.MaxReply()))
}

func (m eventMemory) MaxReply() int { return math.MaxInt }

// responseBytes returns the memory that the messages of events and their encoding take.
func (w *watcher) responseBytes(all []sdk.KeyEvent) (bytes int) {
	for i := range all {
		e := &all[i]
		bytes += events.MessageBytes + len(e.Key.Key) + len(e.Key.Data)
		if e.Previous != nil && w.request.GetPrevKv() {
			bytes += len(e.Previous.Data)
		}
	}
	return bytes
}
