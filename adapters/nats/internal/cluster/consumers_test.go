package cluster

import (
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// A consumer keeps its place when the eraser has left holes in both streams, and clients have left strays.
func TestSequenceIsTranslatedAcrossHoles(t *testing.T) {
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
	defer conn.Close()
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute))
	check(err)
	const hole, stray = -1, 0
	fill := func(name string, zxids ...int) jetstream.Stream {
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
	source := fill("source", 10, hole, 30, stray, 40, hole, stray)
	target := fill("target", 5, 10, hole, stray, 30, 40, 50, hole)
	for sequence, want := range map[uint64]uint64{1: 2, 2: 3, 3: 3, 4: 6, 5: 6, 6: 7, 8: 7} {
		p, err := placeAt(t.Context(), source, sequence)
		check(err)
		if got, err := p.sequenceIn(t.Context(), target); got != want || err != nil {
			t.Errorf("message %d of the source: %d, %v; want %d", sequence, got, err, want)
		}
	}
}
