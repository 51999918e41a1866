package cluster

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// lossy is a NATS cluster that has a restored stream, and never answers every second request for it.
type lossy struct {
	jetstream.JetStream
	requests atomic.Int32
}

func (l *lossy) Stream(ctx context.Context, _ string) (jetstream.Stream, error) {
	if l.requests.Add(1)%2 == 1 {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return restoredStream{}, nil
}

type restoredStream struct{ jetstream.Stream }

func (restoredStream) CachedInfo() *jetstream.StreamInfo {
	return &jetstream.StreamInfo{
		Config:  jetstream.StreamConfig{Replicas: 1, Metadata: map[string]string{metadataOrigin: "n1"}},
		Cluster: &jetstream.ClusterInfo{Leader: "n1"},
	}
}

// A server that has just restarted loses requests until its routes are open, and so does a stream that elects its leader.
func TestLookUpRepeatsALostRequestSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began := time.Now()
		if _, err := lookUp(ctx, new(lossy), "GROVE", true); err != nil || time.Since(began) > 2*time.Second {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}
