package embedded

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

// The bucket is a stream of its own, which can fail alone.
func TestFailureOfTheBucketEndsTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		err := &jetstream.APIError{Description: "insufficient resources"}
		ctx, cancel := WatchErrors(t.Context(), StallDetector{Disk: Disk{Dir: t.TempDir()}}, func() error { return err })
		defer cancel()
		<-ctx.Done()
		if cause := context.Cause(ctx); !errors.Is(cause, ErrStalled) || !errors.Is(cause, err) {
			t.Errorf("it ends with %v", cause)
		}
	})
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

// In a NATS cluster, StoreError checks the streams only after a write error in the log. So nats-server must log one.
func TestStoreErrorNamesAFailedWrite(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		s, err := Start(Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: dir, Subject: "grove"}, slog.New(slog.DiscardHandler), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Stop()
		conn, err := s.ConnectAsPublisher()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute))
		if err == nil { // a small stream has small files
			_, err = js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "GROVE", Subjects: []string{"grove.>"}, MaxBytes: 100_000})
		}
		if err := errors.Join(err, s.StoreError()); err != nil {
			t.Fatal(err)
		}
		if err := os.RemoveAll(filepath.Join(dir, "jetstream", "$G", "streams", "GROVE", "msgs")); err != nil {
			t.Fatal(err)
		}
		for range 10 {
			if err := conn.Publish("grove.created.a", make([]byte, 20_000)); err != nil {
				t.Fatal(err)
			}
		}
		tick := time.NewTicker(time.Millisecond)
		defer tick.Stop()
		for deadline := time.After(time.Minute); s.StoreError() == nil; {
			select {
			case <-tick.C:
			case <-deadline:
				t.Fatal("the server cannot create files, and StoreError returns nil")
			}
		}
		if err := s.StoreError(); !strings.Contains(err.Error(), writeError) || !s.log.writeFailed.Load() {
			t.Errorf("StoreError returns %q; the server has logged a write error: %v", err, s.log.writeFailed.Load())
		}
	})
}

func TestIgnoredErrorIsNoWriteError(t *testing.T) {
	if isWriteError("Filestore [GROVE] Ignoring non-write error: no message found") || !isWriteError("Filestore [GROVE] Critical write error: no space") {
		t.Error("the lines are confused")
	}
}
