package nats_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/internal/sleep"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

func TestPlainSubscriberGetsTheSameHeadersWhileTheStreamRests(t *testing.T) {
	names := map[bool][]string{}
	for _, rest := range []bool{false, true} {
		natstest.Run(t, func(t *testing.T) {
			o := openTeams(t, map[string]any{"rest": rest})
			plain := subscribe(t, o.connect(""), "grove.*.n")
			o.write("/n", "")
			names[rest] = slices.Sorted(maps.Keys(heard(t, plain).Header))
		})
	}
	if !slices.Equal(names[true], names[false]) {
		t.Errorf("got %q at rest, and otherwise %q", names[true], names[false])
	}
}

// Up to release 0.5.0, each stream began at 1.
func TestConsumerThatStartsAtOneGetsAllAndNoGap(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		conn := o.connect(o.tokenFor("ann", "/red/n"))
		startAtOne := func(name string) jetstream.Consumer {
			c, err := jetStream(t, conn).CreateConsumer(untilHang(t), "GROVE", jetstream.ConsumerConfig{
				Durable: name, DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: 1,
				FilterSubjects: []string{"grove.*.red.n", "grove.gap"},
			})
			if err != nil {
				t.Fatal(err)
			}
			sleep.For(t.Context(), 10*time.Second) // the publisher checks the start meanwhile
			return c
		}
		early := startAtOne("early")
		o.write("/red/n", "1")
		natstest.Settle()
		late := startAtOne("late")
		o.write("/red/n", "2")
		takes(t, early, "created.red.n=1", "changed.red.n=2")
		takes(t, late, "created.red.n=1", "changed.red.n=2")
		state := infoOfStream(t, conn).State
		if state.FirstSeq <= 1 || state.LastSeq >= 1<<53 {
			t.Errorf("the stream has the numbers %d to %d, want high ones that are exact in JavaScript", state.FirstSeq, state.LastSeq)
		}
	})
}
