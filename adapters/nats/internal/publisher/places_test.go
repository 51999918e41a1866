package publisher

import (
	"fmt"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

// takeOver starts the first attempt of another publisher.
func (w *watched) takeOver() {
	w.laggards = laggards{}
	w.begin()
}

func TestConsumerThatReadsOnBeforeItsFirstAnswerGetsAGap(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		for saved, want := range map[bool][]string{true: {"fast"}, false: {"current", "fast"}} {
			w := newWatched(t)
			w.addConsumer("fast", "", 1)
			w.addConsumer("current", "", 100)
			w.begin()
			w.laggards.target.Shared = !saved
			w.finds()
			w.electing = true
			w.takeOver()
			w.finds()
			w.publish(10)
			w.read("fast", 100) // NATS moves it past the dropped messages
			w.electing = false
			w.finds(want...)
		}
	})
}

func TestNextPublisherGivesTheGapForWhatTheFormerHasDropped(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		w := newWatched(t)
		w.addConsumer("fast", "", 1)
		w.addConsumer("renewed", "", 1)
		w.addConsumer("current", "", 100)
		w.begin()
		w.finds()
		w.publish(1)
		w.read("fast", 50)
		<-time.After(time.Second)
		check(t, w.DeleteConsumer(t.Context(), "renewed"))
		w.addConsumer("renewed", "", 100)
		w.takeOver()
		w.finds("fast")
		w.takeOver() // before it has published that gap
		w.finds("fast")
	})
}

func TestNextPublisherKnowsThePlacesOfManyConsumersAndOfAnExternalStream(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		w := newWatched(t)
		w.begin()
		config := w.CachedInfo().Config
		config.Metadata = map[string]string{metadataPlaces: "on"}
		_, err := w.js.UpdateStream(t.Context(), config)
		check(t, err)
		w.addConsumer("slow", "", 1)
		w.begin()
		w.laggards.target.Shared = true
		w.finds()
		for i := range 999 {
			w.laggards.consumers[fmt.Sprintf("%0255d", i)] = &reading{needs: 1 << 52}
		}
		w.laggards.savedAt = 0
		w.laggards.savePlaces(t.Context(), w.CachedInfo().State)
		w.publish(1)
		w.read("slow", 50)
		w.takeOver()
		if n := len(w.laggards.inherited.Needs); n != 1000 {
			t.Errorf("the stream has %d places", n)
		}
		w.finds("slow")
	})
}
