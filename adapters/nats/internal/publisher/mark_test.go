package publisher

import (
	"context"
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
		noteBehind(ctx, Target{Conn: js.Conn(), Stream: stream}, []string{"slow"})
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
		if info, err := stream.Info(t.Context()); err != nil || isOwed(info) {
			t.Errorf("the mark stays: %v", err)
		}
	})
}

// interfering is JetStream where another member acts right after the first update.
type interfering struct {
	jetstream.JetStream
	act     func(written jetstream.StreamConfig)
	updates int
}

func (i *interfering) UpdateStream(ctx context.Context, config jetstream.StreamConfig) (jetstream.Stream, error) {
	stream, err := i.JetStream.UpdateStream(ctx, config)
	if i.updates++; i.updates == 1 {
		i.act(config)
	}
	return stream, err
}

func TestMarkIsRepeatedOnlyIfItWasOverwritten(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		js, stream := openStream(t)
		outdated := stream.CachedInfo().Config
		overwritten := &interfering{JetStream: js, act: func(jetstream.StreamConfig) {
			_, err := js.UpdateStream(t.Context(), outdated)
			check(t, err)
		}}
		check(t, OweGap(t.Context(), overwritten, "GROVE"))
		if info, err := stream.Info(t.Context()); err != nil || !isOwed(info) {
			t.Errorf("the mark is lost: %v", err)
		}
		published := &interfering{JetStream: js, act: func(written jetstream.StreamConfig) {
			check(t, clearMark(t.Context(), js, "GROVE", written.Metadata[metadataOwed]))
		}}
		check(t, OweGap(t.Context(), published, "GROVE"))
		if published.updates != 1 {
			t.Errorf("a gap that is published at once is asked for %d times", published.updates)
		}
	})
}
