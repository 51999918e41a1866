package nats

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// startingCluster drops requests for two seconds, refuses them until the fourth, and has its stream from the fifth on.
type startingCluster struct{ start time.Time }

func (c startingCluster) StreamNameBySubject(ctx context.Context, subject string) (string, error) {
	switch age := time.Since(c.start); {
	case age < 2*time.Second:
		<-ctx.Done()
		return "", ctx.Err()
	case age < 4*time.Second:
		return "", &jetstream.APIError{Code: 503}
	case age < 5*time.Second, subject == "other":
		return "", jetstream.ErrStreamNotFound
	}
	return "GROVE", nil
}

func TestFindStreamWaitsOnlyForAStartingCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		cluster := startingCluster{time.Now()}
		if name, err := findStream(ctx, cluster, "grove.>"); name != "GROVE" || err != nil {
			t.Errorf("%q, %v", name, err)
		}
		start := time.Now()
		if _, err := findStream(ctx, cluster, "other"); !errors.Is(err, jetstream.ErrStreamNotFound) || time.Since(start) > 0 {
			t.Errorf("a subject without a stream: %v after %v", err, time.Since(start))
		}
	})
}

// lateStream has its stream from the second request on.
type lateStream struct{ requests int }

func (s *lateStream) StreamNameBySubject(context.Context, string) (string, error) {
	if s.requests++; s.requests == 1 {
		return "", jetstream.ErrStreamNotFound
	}
	return "GROVE", nil
}

func TestFindStreamSeesAStreamThatAppearsBetweenTwoRequests(t *testing.T) {
	if name, err := findStream(t.Context(), &lateStream{}, "grove.>"); name != "GROVE" || err != nil {
		t.Errorf("%q, %v", name, err)
	}
}
