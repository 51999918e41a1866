package nats_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/internal/sleep"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core/feed"
)

// readFrom starts a reader of /open at a sequence number, in one of the ways of nats.go. It returns a function that waits,
// and checks all that the reader has got since the last call.
func readFrom(t *testing.T, conn *client.Conn, way string, start uint64) (gets func(want string)) {
	js, got := jetStream(t, conn), make(chan string, 100)
	note := func(msg jetstream.Msg) { got <- strings.TrimPrefix(msg.Subject(), "grove.") }
	filters, policy := []string{"grove.*.open"}, jetstream.DeliverByStartSequencePolicy
	var c jetstream.Consumer
	var err error
	if way == "durable" {
		c, err = js.CreateConsumer(untilHang(t), "GROVE", jetstream.ConsumerConfig{
			Durable: "worker", FilterSubjects: filters, DeliverPolicy: policy, OptStartSeq: start, AckWait: time.Hour,
		})
	} else {
		c, err = js.OrderedConsumer(untilHang(t), "GROVE", jetstream.OrderedConsumerConfig{FilterSubjects: filters, DeliverPolicy: policy, OptStartSeq: start})
	}
	if err != nil {
		t.Fatal(err)
	}
	next := func() (jetstream.Msg, error) { return c.Next(jetstream.FetchMaxWait(2 * time.Second)) }
	switch way {
	case "Consume":
		consuming, err := c.Consume(note)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(consuming.Stop)
		next = nil
	case "Messages":
		messages, err := c.Messages()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(messages.Stop)
		next = func() (jetstream.Msg, error) { return messages.Next(jetstream.NextMaxWait(2 * time.Second)) }
	}
	return func(want string) {
		t.Helper()
		for end := time.Now().Add(15 * time.Second); time.Now().Before(end); sleep.For(t.Context(), 300*time.Millisecond) {
			if next == nil {
				continue
			}
			msg, err := next()
			if err == nil {
				note(msg)
			}
		}
		var all []string
		for len(got) > 0 {
			all = append(all, <-got)
		}
		if strings.Join(all, " ") != want {
			t.Errorf("%s from %d gets %q, want %q", way, start, all, want)
		}
	}
}

func TestReaderGetsAGapAlthoughNewChangesReachItsStart(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.write("/open", "1")
		sleep.For(t.Context(), time.Second)
		conn := o.connect("ann")
		gets := readFrom(t, conn, "Consume", infoOfStream(t, conn).State.LastSeq+3)
		sleep.For(t.Context(), time.Second)
		o.write("/open", "skipped")
		for i := range 3 {
			o.write("/other", fmt.Sprint(i))
		}
		gets("gap.open")
	})
}

func TestStreamsOfOneMomentShareNoNumbers(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.setStream("ann", "/open")
		saved := o.backUp()
		o.adapter.stop()
		o = restoreTeams(t, saved)
		o.serve(nil)
		own, shared := infoOfStream(t, o.connect("ann")).Config.FirstSeq, infoOfStream(t, o.connect("")).Config.FirstSeq
		if own < shared+1<<48 || own >= 1<<53 {
			t.Errorf("the account's stream begins at %d, and the shared one at %d", own, shared)
		}
	})
}

func TestConsumerWithSeveralFiltersGetsAGapOnce(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.setStream("ann", "/open")
		o.write("/open", "1")
		worker := declare(t, o.connect("ann"), "worker", "grove.gap", "grove.*.app", "grove.*.app.>", "grove.snapshot")
		o.setStream("ann", "/open", "/app")
		takes(t, worker, "gap=", "snapshot=")
	})
}

func TestReaderOfAReplacedExternalStreamGetsAGap(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{})
		url := startServer(t, nil).ClientURL()
		await(t, "the adapter publishes", start(t, o.node, []string{"feed", "read"}, map[string]any{"url": url}).publishes)
		conn := connect(t, url)
		if err := jetStream(t, conn).DeleteStream(untilHang(t), "GROVE"); err != nil {
			t.Fatal(err)
		}
		o.write("/open", "1")
		sleep.For(t.Context(), 20*time.Second)
		readFrom(t, conn, "Consume", 50)("created.open gap.open")
	})
}
