package consumers

import (
	"cmp"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// streamWithGap has a note about the consumer "worker", and a gap with the sequence number 100.
type streamWithGap struct {
	jetstream.Stream
	noted, stored time.Time
	failure       error
}

func (s streamWithGap) CachedInfo() *jetstream.StreamInfo {
	notes := map[string]string{"grove.behind.worker": s.noted.Format(time.RFC3339Nano)}
	return &jetstream.StreamInfo{Config: jetstream.StreamConfig{Metadata: notes}}
}

func (s streamWithGap) GetMsg(_ context.Context, from uint64, _ ...jetstream.GetMsgOpt) (*jetstream.RawStreamMsg, error) {
	if from > 100 {
		return nil, cmp.Or[error](s.failure, jetstream.ErrMsgNotFound)
	}
	return &jetstream.RawStreamMsg{Time: s.stored}, nil
}

// The consumer always has a backlog.
func TestLossOfABusyConsumerEnds(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		filter      string
		age, gapAge time.Duration
		finished    uint64
		failure     error
		shown       bool
	}{
		"before its gap":     {"grove.*.shop.>", day, day, 99, nil, true},
		"with a fast clock":  {"grove.*.shop.>", day, day - time.Minute, 99, nil, true},
		"before a later gap": {"grove.*.shop.>", day, time.Hour, 99, nil, false},
		"after its gap":      {"grove.*.shop.>", day, day, 100, nil, false},
		"without an answer":  {"grove.*.shop.>", day, day, 100, context.DeadlineExceeded, true},
		"just after its gap": {"grove.*.shop.>", time.Minute, time.Minute, 100, nil, true},
		"without gaps":       {"grove.changed.shop.>", 6 * day, 6 * day, 150, nil, true},
		"after a week":       {"grove.changed.shop.>", 8 * day, 8 * day, 150, nil, false},
	} {
		stream := streamWithGap{noted: time.Now().Add(-c.age), stored: time.Now().Add(-c.gapAge), failure: c.failure}
		consumer := &jetstream.ConsumerInfo{
			Name: "worker", Created: time.Now().Add(-9 * day), Config: jetstream.ConsumerConfig{FilterSubject: c.filter},
			NumAckPending: 1, AckFloor: jetstream.SequenceInfo{Stream: c.finished}, Delivered: jetstream.SequenceInfo{Stream: 200},
		}
		if got := !missedAt(t.Context(), "grove", stream, consumer).IsZero(); got != c.shown {
			t.Errorf("%s: the loss is shown: %v", name, got)
		}
	}
}

func TestMetricsNameAnAccountWithALossFirst(t *testing.T) {
	all := totals{}
	for i := range 3 * 2 * maxLabeled {
		all.add(fmt.Sprint("team", i/3), totalOf(abandoned, 0))
	}
	all.add("zoe", totalOf(missedChanges, 0))
	for _, m := range all.metrics() {
		if m.Labels["state"] == missedChanges && m.Value > 0 && m.Labels["account"] != "zoe" {
			t.Errorf("the loss has the labels %v", m.Labels)
		}
	}
}
