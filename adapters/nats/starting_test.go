package nats

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// startingHost refuses calls until a time, and then has the stream of one account.
type startingHost struct {
	sdk.Host
	sdk.StreamKeeper
	until time.Time
}

func (h startingHost) Status(context.Context) (sdk.Status, error) {
	return sdk.Status{Serving: time.Now().After(h.until)}, nil
}

func (h startingHost) AwaitStreams(context.Context, uint64) (sdk.Streams, error) {
	if !time.Now().After(h.until) {
		return sdk.Streams{}, sdk.OutageStarting
	}
	return sdk.Streams{Version: 1, List: []sdk.Stream{{ID: 7}}}, nil
}

func TestAdapterAsksAStartingMemberAgainForItsStreams(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host := startingHost{until: time.Now().Add(time.Second)}
		f := &Frontend{whole: host, activator: newActivator(host, nil)}
		defer f.wakeForAccountStreams(t.Context())()
		if ids := f.listStreamIDs(t.Context()); !slices.Equal(ids, []int64{7}) {
			t.Errorf("the streams are %v", ids)
		}
		time.Sleep(time.Second)
		if isOpen(f.activator.used) {
			t.Error("the embedded server still rests")
		}
	})
}
