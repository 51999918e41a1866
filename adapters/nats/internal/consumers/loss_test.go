package consumers

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// The consumer always has a backlog. The stream ends at 100 when the loss is first seen, and grows afterwards.
func TestLossOfABusyConsumerEnds(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		filter   string
		age      time.Duration
		finished uint64
		shown    bool
	}{
		"before its gap":     {"grove.*.shop.>", day, 99, true},
		"after its gap":      {"grove.*.shop.>", day, 100, false},
		"just after its gap": {"grove.*.shop.>", time.Minute, 100, true},
		"without gaps":       {"grove.changed.shop.>", 6 * day, 150, true},
		"after a week":       {"grove.changed.shop.>", 8 * day, 150, false},
	} {
		notes := map[string]string{"grove.behind.worker": time.Now().Add(-c.age).Format(time.RFC3339Nano)}
		stream := &jetstream.StreamInfo{Config: jetstream.StreamConfig{Metadata: notes}, State: jetstream.StreamState{LastSeq: 100}}
		consumer := &jetstream.ConsumerInfo{
			Name: "worker", Created: time.Now().Add(-9 * day), NumPending: 1, Config: jetstream.ConsumerConfig{FilterSubject: c.filter},
		}
		first := loss{}.update("grove", stream, consumer, 10)
		stream.State.LastSeq = 200
		if got := first.update("grove", stream, consumer, c.finished).isShown(time.Now()); got != c.shown {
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
