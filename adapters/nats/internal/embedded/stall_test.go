package embedded

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// The bucket is a stream of its own, which can fail alone.
func TestFailureOfTheBucketEndsTheServer(t *testing.T) {
	err := &jetstream.APIError{Description: "insufficient resources"}
	ctx, cancel := WatchErrors(t.Context(), StallDetector{Disk: Disk{Dir: t.TempDir()}}, func() error { return err })
	defer cancel()
	<-ctx.Done()
	if cause := context.Cause(ctx); !errors.Is(cause, ErrStalled) || !errors.Is(cause, err) {
		t.Errorf("it ends with %v", cause)
	}
}

func TestStallIsARunOfFailures(t *testing.T) {
	start := time.Now()
	d := StallDetector{Timeout: 10 * time.Second, Disk: Disk{Dir: t.TempDir()}}
	for i, step := range []struct {
		after time.Duration
		err   error
		want  bool
	}{
		{0, nats.ErrTimeout, false},
		{9 * time.Second, nats.ErrNoResponders, false},
		{10 * time.Second, errors.New("no leader"), false}, // a failure of the tree, and not of the server
		{11 * time.Second, nats.ErrTimeout, false},
		{20 * time.Second, &jetstream.APIError{ErrorCode: jetstream.JSErrCodeStreamWrongLastSequence}, false},
		{30 * time.Second, context.DeadlineExceeded, false},
		{40 * time.Second, fmt.Errorf("stream: %w", nats.ErrTimeout), true},
	} {
		if got := d.Stalled(IsStoreFailure(step.err), start.Add(step.after)); got != step.want {
			t.Errorf("step %d: %v, want %v", i, got, step.want)
		}
	}
}
