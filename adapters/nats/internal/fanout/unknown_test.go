package fanout

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// hiddenSubscriptions is a NATS server that cannot tell its subscriptions.
type hiddenSubscriptions struct{ Subscriptions }

func (hiddenSubscriptions) Version() (uint64, int, error) { return 0, 0, errors.ErrUnsupported }

func TestFeedGetsAllChangesIfTheSubscriptionsAreUnknown(t *testing.T) {
	withMember(t, func(m *member) {
		ctx, cancel := context.WithTimeout(m.t.Context(), time.Minute)
		defer cancel()
		f, err := NewSubscribers(m.hub, hiddenSubscriptions{m}, message.Format{Prefix: "grove"}).Follow(ctx, "ann", m.reader("/"))
		if err != nil {
			m.t.Fatal(err)
		}
		defer f.Close()
		for _, path := range []string{"/red", "/blue"} {
			m.write(1, path)
			txns := make([]sdk.Transaction, 1)
			for err == nil && len(txns[0].Changes) == 0 {
				_, err = f.Next(ctx, txns)
			}
			if err != nil || txns[0].Changes[0].Path != path {
				m.t.Fatalf("got %v (%v), want %s", txns, err, path)
			}
		}
	})
}
