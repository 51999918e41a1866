package cluster

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

// In a list of zxids, these stand for a deleted message and for one without a position.
const hole, stray = -1, 0

// startStreams starts a server. Fill makes a stream there with a message for each zxid.
func startStreams(t *testing.T) (_ *nats.Conn, fill func(name string, zxids ...int) jetstream.Stream) {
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
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute))
	check(err)
	return conn, func(name string, zxids ...int) jetstream.Stream {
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
	natstest.Run(t, func(t *testing.T) {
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
	})
}

// laggingCopy is a stream whose consumers start on one copy, while its leader answers from another.
type laggingCopy struct {
	jetstream.Stream
	leader jetstream.Stream
}

func (l laggingCopy) CachedInfo() *jetstream.StreamInfo {
	return &jetstream.StreamInfo{Config: l.Stream.CachedInfo().Config, State: l.leader.CachedInfo().State}
}

func (l laggingCopy) Info(context.Context, ...jetstream.StreamInfoOpt) (*jetstream.StreamInfo, error) {
	return l.CachedInfo(), nil
}

func (l laggingCopy) GetMsg(ctx context.Context, sequence uint64, options ...jetstream.GetMsgOpt) (*jetstream.RawStreamMsg, error) {
	return l.leader.GetMsg(ctx, sequence, options...)
}

// busyStream does not answer a request to delete a consumer.
type busyStream struct{ jetstream.Stream }

func (busyStream) DeleteConsumer(context.Context, string) error { return nats.ErrTimeout }

// A consumer of new messages starts on a server whose copy is still empty. It gets a gap, and not the whole stream again.
func TestConsumerOnAnEmptyCopyIsCreatedAgain(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		conn, fill := startStreams(t)
		target := laggingCopy{Stream: fill("copy"), leader: fill("leader", 10, 20, 30, 40)}
		late := &place{
			Config:   server.ConsumerConfig{Name: "late", Durable: "late", DeliverPolicy: server.DeliverNew, AckPolicy: server.AckExplicit},
			Position: message.Position{Zxid: 20},
		}
		if _, err := addConsumer(t.Context(), conn, busyStream{target}, late); !errors.Is(err, nats.ErrTimeout) {
			t.Errorf("an attempt that ends early: %v", err)
		}
		if lacks, err := addConsumer(t.Context(), conn, target, late); !errors.Is(err, errCopyBehind) {
			t.Errorf("on the empty copy: gap %v, %v; want %v", lacks, err, errCopyBehind)
		}
		fill("copy", 10, 20, 30, 40)
		if lacks, err := addConsumer(t.Context(), conn, target, late); !lacks || err != nil {
			t.Errorf("on the full copy: gap %v, %v; want a gap", lacks, err)
		}
	})
}

func (busyStream) ResetConsumerToSequence(context.Context, string, uint64) (*jetstream.ConsumerResetResponse, error) {
	return nil, nats.ErrTimeout
}

// The second attempt finds the consumer that the first has created, and must not take it for that of another member.
func TestConsumerGetsItsPlaceAtTheSecondAttempt(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		conn, fill := startStreams(t)
		target := fill("target", 10, 20, 30)
		late := &place{Config: server.ConsumerConfig{Name: "late", Durable: "late", AckPolicy: server.AckExplicit}, Position: message.Position{Zxid: 20}}
		if _, err := addConsumer(t.Context(), conn, busyStream{target}, late); !errors.Is(err, nats.ErrTimeout) {
			t.Errorf("an attempt that ends early: %v", err)
		}
		if lacks, err := addConsumer(t.Context(), conn, target, late); lacks || err != nil {
			t.Fatalf("gap %v, %v", lacks, err)
		}
		if consumer, err := target.Consumer(t.Context(), "late"); err != nil || consumer.CachedInfo().NumPending != 1 {
			t.Errorf("the consumer does not continue at the last message: %v", err)
		}
	})
}
