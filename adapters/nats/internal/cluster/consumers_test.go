package cluster

import (
	"context"
	"log/slog"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// These zxids mark a deleted message, and one that is no change.
const hole, stray = -1, 0

// startStreams starts a server. Fill creates a stream there, with a message for each zxid.
func startStreams(t *testing.T) (js jetstream.JetStream, fill func(name string, zxids ...int) jetstream.Stream) {
	ns, err := server.NewServer(&server.Options{DontListen: true, JetStream: true, StoreDir: t.TempDir(), NoSigs: true, NoLog: true})
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(err)
	ns.Start()
	t.Cleanup(func() { ns.Shutdown(); ns.WaitForShutdown() })
	until(t, "NATS is ready", func() bool { return ns.ReadyForConnections(time.Second) })
	conn, err := nats.Connect("", nats.InProcessServer(ns), nats.Timeout(time.Minute))
	check(err)
	t.Cleanup(conn.Close)
	js, err = jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute))
	check(err)
	return js, func(name string, zxids ...int) jetstream.Stream {
		stream, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: name})
		check(err)
		for _, zxid := range zxids {
			msg := nats.NewMsg(name)
			if zxid != stray {
				msg.Header = nats.Header{message.HeaderZxid: {strconv.Itoa(zxid)}, message.HeaderIndex: {"0"}, message.HeaderSize: {"1"}}
			}
			ack, err := js.PublishMsg(t.Context(), msg)
			check(err)
			if zxid == hole {
				check(stream.DeleteMsg(t.Context(), ack.Sequence))
			}
		}
		_, err = stream.Info(t.Context())
		check(err)
		return stream
	}
}

// A consumer keeps its place when the eraser has left holes in both streams, and clients have left strays.
func TestSequenceIsTranslatedAcrossHoles(t *testing.T) {
	_, fill := startStreams(t)
	source := fill("source", 10, hole, 30, stray, 40, hole, stray)
	target := fill("target", 5, 10, hole, stray, 30, 40, 50, hole)
	for sequence, want := range map[uint64]uint64{1: 2, 2: 3, 3: 3, 4: 6, 5: 6, 6: 7, 8: 7} {
		p, err := placeAt(t.Context(), source, sequence)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := p.sequenceIn(t.Context(), target); got != want || err != nil {
			t.Errorf("message %d of the source: %d, %v; want %d", sequence, got, err, want)
		}
	}
}

// unreachable is a stream that moves no consumer.
type unreachable struct{ jetstream.Stream }

func (unreachable) ResetConsumerToSequence(context.Context, string, uint64) (*jetstream.ConsumerResetResponse, error) {
	return nil, context.DeadlineExceeded
}

// The first attempt creates a consumer and fails to move it. The second does not take it for the consumer of another member.
func TestAddedConsumerGetsItsPlaceAtTheSecondAttempt(t *testing.T) {
	js, fill := startStreams(t)
	target, log := fill("target", 10, 20, 30), slog.New(slog.DiscardHandler)
	places := []place{{Config: server.ConsumerConfig{Name: "c", Durable: "c", AckPolicy: server.AckExplicit}, Position: message.Position{Zxid: 20}}}
	if addConsumers(t.Context(), js, unreachable{target}, places, log) == nil {
		t.Fatal("the first attempt succeeds")
	}
	if err := addConsumers(t.Context(), js, target, places, log); err != nil {
		t.Fatal(err)
	}
	consumer, err := target.Consumer(t.Context(), "c")
	if err != nil {
		t.Fatal(err)
	}
	if pending := consumer.CachedInfo().NumPending; pending != 1 {
		t.Errorf("the consumer gets %d messages, want only the last", pending)
	}
}
