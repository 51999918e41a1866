package accountstreams

import (
	"context"
	"errors"
	"testing"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk"
)

func TestReconcilerReplacesAStreamWhoseMoveNobodyFinishes(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		dir, s := t.TempDir(), &reconciler{run: newTestRun()}
		server, err := embedded.Start(embedded.Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: dir, Subject: "grove"}, quiet, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer server.Stop()
		s.Server, s.Log, s.Disk = server, quiet, embedded.Disk{Dir: dir, MaxBytes: 1 << 20}
		s.Stream = publisher.StreamSpec{Name: "GROVE", Prefix: "grove", MaxBytes: 1 << 20, Owned: true}
		s.Host, s.expectReaders = shortLog{}, func(string) {}
		account, err := server.StreamAccounts().Open(7)
		if err != nil {
			t.Fatal(err)
		}
		config := s.Stream.Config(1)
		config.Metadata = map[string]string{"grove.restoring": "n2"}
		if _, err := account.JetStream.CreateStream(t.Context(), config); err != nil {
			t.Fatal(err)
		}
		for round, want := range []error{errIncomplete, nil, nil} {
			if err := s.provide(t.Context(), t.Context(), account, goal{replicas: 1, streams: 1}, new(checkState)); !errors.Is(err, want) {
				t.Fatalf("check %d: %v, want %v", round, err, want)
			}
		}
	})
}

// shortLog is a host that has lost the beginning of its change log, so a new stream is empty.
type shortLog struct{ sdk.UnimplementedHost }

func (shortLog) Status(context.Context) (sdk.Status, error) { return sdk.Status{Floor: 1}, nil }

// listingHost is a host that has some streams.
type listingHost struct {
	sdk.UnimplementedHost
	streams sdk.Streams
}

func (h listingHost) AwaitStreams(context.Context, uint64) (sdk.Streams, error) {
	return h.streams, nil
}

// A view can open the account of a new stream before the reconciler has the record with that stream.
func TestStreamThatSeemedToHaveEndedIsCheckedAgainSoon(t *testing.T) {
	host := listingHost{streams: sdk.Streams{Zxid: 7, List: []sdk.Stream{{ID: 7}}}}
	s := &reconciler{run: &run{Config: Config{Host: host}}}
	var state checkState
	s.check(t.Context(), &embedded.StreamAccount{ID: 7}, goal{ended: true, replicas: 1}, &state)
	if !state.well.IsZero() {
		t.Errorf("the reconciler has marked the stream as healthy, and waits %v before it creates the stream", calmInterval)
	}
}
