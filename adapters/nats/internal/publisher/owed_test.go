package publisher

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/sdk"
)

// lateWriter is a host that applies transaction 6 just before it opens a snapshot. It is also the feed and the snapshot.
type lateWriter struct {
	sdk.UnimplementedHost
	last int64
}

func (h *lateWriter) Status(context.Context) (sdk.Status, error) {
	return sdk.Status{Last: h.last}, nil
}

func (h *lateWriter) Snapshot(context.Context, string) (sdk.Snapshot, error) {
	h.last = 6
	return emptySnapshot{h}, nil
}

func (h *lateWriter) Follow(context.Context, sdk.Following) (sdk.Feed, error) { return h, nil }
func (h *lateWriter) Close() error                                            { return nil }

func (h *lateWriter) Next(_ context.Context, dst []sdk.Transaction) (int, error) {
	dst[0] = sdk.Transaction{Zxid: 6, Changes: []sdk.Change{{Kind: sdk.Changed, Path: "/late"}}}
	return 1, nil
}

type emptySnapshot struct{ *lateWriter }

func (s emptySnapshot) Zxid() int64                                     { return s.last }
func (s emptySnapshot) Next(context.Context, []sdk.Change) (int, error) { return 0, io.EOF }

type subjects []string

func (s *subjects) checkpoint(context.Context, message.Position) error { return nil }

func (s *subjects) publish(msg *message.Message) error {
	*s = append(*s, msg.Subject)
	return nil
}

func TestOwedGapHidesNoChangeBeforeItsSnapshot(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		var sent subjects
		format := message.Format{Prefix: "grove", MaxPayload: 1 << 20}
		f := &follower{
			Config: Config{Host: &lateWriter{last: 5}, Format: format, Snapshots: true, Log: slog.New(slog.DiscardHandler)},
			sink:   &sent, counters: new(counters), position: message.After(5),
		}
		if err := f.repeatNodes(t.Context(), jetstream.StreamConfig{}); err != nil {
			t.Fatal(err)
		}
		if err := f.finishSnapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		if len(sent) != 3 || !slices.Equal(sent[:2], subjects{"grove.changed.late", "grove.gap"}) {
			t.Errorf("the stream gets %q", sent)
		}
	})
}
