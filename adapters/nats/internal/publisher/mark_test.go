package publisher

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

func TestOnlyANewMarkEndsTheAttempt(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		js, stream := openStream(t)
		update := func(config jetstream.StreamConfig) {
			_, err := js.UpdateStream(t.Context(), config)
			check(t, err)
		}
		first := OweSnapshot(stream.CachedInfo().Config)
		update(first)
		harmless := make(chan struct{})
		ctx, stop, err := UntilUpdate(t.Context(), js, "GROVE", func(jetstream.StreamConfig) bool {
			select {
			case harmless <- struct{}{}:
			case <-t.Context().Done():
			}
			return false
		})
		check(t, err)
		defer stop()
		(&laggards{target: Target{Conn: js.Conn(), Stream: stream}}).noteBehind(ctx, "slow")
		select {
		case <-harmless:
		case <-ctx.Done():
			t.Fatal("the note of a consumer ends the attempt that publishes the snapshot")
		}

		second := OweSnapshot(first)
		update(second)
		<-ctx.Done()
		if err := clearMark(t.Context(), js, "GROVE", first.Metadata[metadataOwed]); !IsOwed(err) {
			t.Fatalf("the first snapshot clears the second mark: %v", err)
		}
		check(t, clearMark(t.Context(), js, "GROVE", second.Metadata[metadataOwed]))
		if info, err := stream.Info(t.Context()); err != nil || OwesSnapshot(info) {
			t.Errorf("the mark stays: %v", err)
		}
	})
}

func TestMarkIsRepeatedOnlyIfItWasOverwritten(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		js, stream := openStream(t)
		ctx, dir, outdated := t.Context(), t.TempDir(), stream.CachedInfo().Config
		markAfterChecks := func(debts int) string {
			t.Helper()
			open, err := OpenDebts(dir)
			if err != nil || len(open) != debts {
				t.Fatalf("the open debts are %v, want %d: %v", open, debts, err)
			}
			for _, debt := range open {
				check(t, debt.Check(ctx, js, "GROVE"))
			}
			config, err := readConfig(ctx, js, "GROVE")
			check(t, err)
			return config.Metadata[metadataOwed]
		}
		for account, file := range map[string]string{"$G": "gap-owed", "team": "gap-owed-team"} { // as release 0.5.0 leaves them
			check(t, os.WriteFile(filepath.Join(dir, file), nil, 0o600))
			check(t, Debts{dir, account}.AddDeferred(ctx, js, "GROVE"))
		}
		if first := markAfterChecks(2); first == "" || markAfterChecks(2) != first {
			t.Fatalf("the mark %q does not stay", first)
		}
		_, err := js.UpdateStream(ctx, outdated)
		check(t, err)
		for range 2 { // one debt after the other marks the stream again
			mark := markAfterChecks(2)
			if mark == "" {
				t.Fatal("the mark is lost")
			}
			check(t, clearMark(ctx, js, "GROVE", mark))
		}
		if markAfterChecks(1) != "" || markAfterChecks(0) != "" {
			t.Error("a published gap is asked for again")
		}
	})
}

func TestGapStaysOwedIfItsMarkFails(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		js, stream := openStream(t)
		debts := Debts{t.TempDir(), "team"}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := debts.AddOrDefer(ended, js, "GROVE")
		if err == nil {
			t.Fatal("NATS has taken the update")
		}
		check(t, debts.AddDeferred(t.Context(), js, "GROVE"))
		info, err := stream.Info(t.Context())
		if err != nil || !OwesSnapshot(info) {
			t.Errorf("the next attempt asks for no gap: %v", err)
		}
	})
}
