package nats

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// starting is a node that does not answer at first.
type starting struct {
	sdk.Host
	refusals int
}

func (s *starting) Status(context.Context) (sdk.Status, error) {
	if s.refusals--; s.refusals >= 0 {
		return sdk.Status{}, errors.New("the node is away")
	}
	return sdk.Status{LoginRequired: true}, nil
}

// An adapter that starts before its node waits for it.
func TestVisibilityWaitsForTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got, err := Settings{}.visibility(t.Context(), &starting{refusals: 3})
		if err != nil || got != message.ShowNone {
			t.Errorf("%v, %v; want what the node says of logins", got, err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := (Settings{}).visibility(ctx, &starting{refusals: 3}); err == nil {
			t.Error("it waited for the node after it was stopped")
		}
	})
}
