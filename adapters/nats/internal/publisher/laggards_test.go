package publisher

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// watched is a stream that is full with 100 messages, and the publisher's view of its consumers.
type watched struct {
	jetstream.Stream
	t        *testing.T
	js       jetstream.JetStream
	electing bool // NATS does not name the consumers
	midway   bool // the stream ends within a transaction
	laggards laggards
}

func (w *watched) ConsumerNames(ctx context.Context) jetstream.ConsumerNameLister {
	if w.electing {
		return noNames{}
	}
	return w.Stream.ConsumerNames(ctx)
}

type noNames struct{}

func (noNames) Err() error { return context.DeadlineExceeded }

func (noNames) Name() <-chan string {
	names := make(chan string)
	close(names)
	return names
}

func newWatched(t *testing.T) *watched {
	w := &watched{t: t}
	w.js, w.Stream = openStream(t)
	w.publish(100)
	info, err := w.Info(t.Context())
	check(t, err)
	info.Config.MaxBytes = int64(info.State.Bytes)
	_, err = w.js.UpdateStream(t.Context(), info.Config)
	check(t, err)
	return w
}

// begin starts an attempt.
func (w *watched) begin() {
	_, err := w.Info(w.t.Context())
	check(w.t, err)
	w.laggards.begin(Target{Conn: w.js.Conn(), Stream: w}, w.midway)
}

func (w *watched) publish(n int) {
	for range n {
		_, err := w.js.Publish(w.t.Context(), "grove.changed.a", nil)
		check(w.t, err)
		w.laggards.sent += w.laggards.limit / 100
		w.laggards.last++
	}
}

func (w *watched) addConsumer(name, filter string, start uint64) {
	_, err := w.CreateConsumer(w.t.Context(), jetstream.ConsumerConfig{
		Durable: name, FilterSubject: filter, DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: start,
		AckPolicy: jetstream.AckNonePolicy,
	})
	check(w.t, err)
}

func (w *watched) read(name string, n int) {
	consumer, err := w.Consumer(w.t.Context(), name)
	check(w.t, err)
	batch, err := consumer.Fetch(n)
	check(w.t, err)
	for range batch.Messages() {
		n--
	}
	if n != 0 {
		w.t.Fatalf("%s lacks %d messages: %v", name, n, batch.Error())
	}
}

// finds looks at the consumers as if each pause had ended, and checks the marks.
func (w *watched) finds(want ...string) {
	w.t.Helper()
	w.laggards.silence = silence{}
	check(w.t, w.laggards.look(w.t.Context()))
	if got := w.laggards.marked(); !slices.Equal(got, want) {
		w.t.Fatalf("%q are owed a gap, want %q", got, want)
	}
}

func TestConsumerThatIsSkippedDuringAnElectionIsMarked(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		for dropped, want := range map[int][]string{0: nil, 10: {"away", "current", "slow"}, 40: {"away", "current", "slow"}} {
			w := newWatched(t)
			w.addConsumer("away", "", 1)
			w.addConsumer("slow", "", 1)
			w.addConsumer("current", "", 100)
			w.electing = true
			w.begin()
			w.finds()
			w.publish(dropped)
			w.finds()
			if w.laggards.isStale() != (dropped > 0) {
				t.Errorf("after %d dropped messages, another look is wanted: %v", dropped, w.laggards.isStale())
			}
			w.electing = false
			w.read("slow", 5) // NATS moves it past the dropped messages
			w.finds(want...)
		}
	})
}

func TestIdleConsumerThatAnswersLateGetsOneGap(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		w := newWatched(t)
		w.addConsumer("idle", "grove.*.rare", 1)
		w.electing = true
		w.begin()
		w.finds()
		w.publish(10)
		w.electing = false
		w.finds("idle")
		w.laggards.unmark(w.laggards.last + 1)
		for range 12 {
			w.publish(10)
			w.begin()
			w.finds()
		}
	})
}

// A large transaction pushes out messages that a consumer needs, and the publisher dies before it can give the gap.
func TestPublisherThatTakesOverWithinATransactionGivesTheGap(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		for midway, want := range map[bool][]string{false: nil, true: {"skipped"}} {
			w := newWatched(t)
			w.addConsumer("skipped", "", 1)
			w.publish(50)
			w.midway = midway
			w.begin()
			w.finds(want...)
		}
	})
}

func TestNextAttemptKnowsWhoHasFallenBehind(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		w := newWatched(t)
		w.addConsumer("first", "", 1)
		w.addConsumer("second", "", 15)
		w.addConsumer("third", "", 30)
		w.begin()
		w.finds()
		w.publish(10)
		w.finds("first")
		w.publish(10) // the attempt ends before its next look
		w.begin()
		w.finds("first", "second")

		w.read("third", 80)
		w.laggards.savedAt = 0
		w.finds("first", "second") // the other member saves its place
		last := w.laggards.last
		w.publish(20)
		w.laggards.last = last // another member has published them
		w.begin()
		w.finds("first", "second")
	})
}

func TestConsumerThatKeepsUpGetsNoGapAfterAPurge(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		w := newWatched(t)
		w.addConsumer("current", "", 100)
		w.begin()
		w.finds()
		w.publish(1)
		w.read("current", 2)
		check(t, w.Purge(t.Context()))
		w.begin()
		w.publish(60)
		w.finds()
	})
}

func TestBusyStandaloneServerGetsTimeToAnswer(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		_, stream := openStream(t)
		if own, other := answerTimeout(Target{Stream: stream}), answerTimeout(Target{Stream: stream, Shared: true}); own <= other {
			t.Errorf("the publisher waits %v for its own server, and %v for an external one", own, other)
		}
	})
}

func TestLossIsNotedAfterAFailureAndAfterManyDeletedConsumers(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		w := newWatched(t)
		worker := strings.Repeat("w", 200)
		w.addConsumer(worker, "", 100)
		w.begin()
		w.finds()
		var deleted []string // more than the metadata has room for
		for i := range 1000 {
			deleted = append(deleted, fmt.Sprintf("%0100d", i))
		}
		w.laggards.noteBehind(t.Context(), deleted...)
		isNoted := func(name string) bool {
			info, err := w.Info(t.Context())
			check(t, err)
			return !FellBehind(info, name).IsZero()
		}
		failing, cancel := context.WithCancel(t.Context())
		cancel()
		w.laggards.noteBehind(failing, worker)
		if !isNoted(deleted[0]) || isNoted(worker) || !w.laggards.isStale() {
			t.Fatal("the first notes are missing, or the publisher does not want to try the last one again")
		}
		w.laggards.noteSilence = silence{}
		w.finds()
		if !isNoted(worker) || w.laggards.isStale() {
			t.Error("the next look has not noted the loss")
		}
	})
}

func TestExternalStreamThatRefusesANoteIsAskedRarely(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		w := newWatched(t)
		w.begin()
		w.CachedInfo().Config.Description = streamDescription
		w.laggards.target.Shared, w.laggards.limit = true, -1
		failing, cancel := context.WithCancel(t.Context())
		cancel()
		for range 5 {
			w.laggards.noteSilence.until = time.Time{}
			w.laggards.noteBehind(failing, "worker")
		}
		if pause := time.Until(w.laggards.noteSilence.until); pause < time.Minute || !w.laggards.isStale() {
			t.Errorf("the publisher pauses for %v, and tries again: %v", pause, w.laggards.isStale())
		}
	})
}

func TestNoteBeforeTheFirstLookKeepsTheLossesOfOtherConsumers(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		w := newWatched(t)
		w.addConsumer("earlier", "", 100)
		w.addConsumer("later", "", 100)
		w.begin()
		w.finds()
		w.laggards.noteBehind(t.Context(), "earlier")
		check(t, w.Purge(t.Context())) // so the next attempt drops its readings
		w.begin()
		w.laggards.noteBehind(t.Context(), "later")
		info, err := w.Info(t.Context())
		check(t, err)
		if FellBehind(info, "earlier").IsZero() || FellBehind(info, "later").IsZero() {
			t.Errorf("a note is missing in %v", info.Config.Metadata)
		}
	})
}
