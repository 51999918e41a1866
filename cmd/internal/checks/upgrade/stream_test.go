//go:build upgrade

package upgrade

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/sdk"
)

const streamName = "GROVE"

// subscriber reads the changes of one node with a durable consumer. It connects and declares the consumer for every read, as
// a program does that starts again.
type subscriber struct {
	node     string
	login    []nats.Option
	replicas int // of the stream
	config   jetstream.ConsumerConfig
	handled  []jetstream.Msg

	renumbered bool // its stream was merged into another
}

// askNATS repeats a request to the embedded NATS server until it succeeds.
func (s *server) askNATS(what string, request func(context.Context, *nats.Conn, jetstream.Stream) error, login ...nats.Option) {
	s.t.Helper()
	succeeds(s.t, s.ID+" "+what, func(ctx context.Context) error {
		conn, err := nats.Connect(s.NATS, append(login, nats.NoReconnect())...)
		if err != nil {
			return err
		}
		defer conn.Close()
		js, err := jetstream.New(conn)
		must(s.t, err)
		stream, err := js.Stream(ctx, streamName)
		if err != nil {
			return err
		}
		return request(ctx, conn, stream)
	})
}

// awaitStream waits until the stream has so many replicas, and all are up to date.
func (s *server) awaitStream(replicas int, login ...nats.Option) {
	s.t.Helper()
	s.askNATS("has the stream", func(_ context.Context, _ *nats.Conn, stream jetstream.Stream) error {
		return upToDate(stream.CachedInfo().Cluster, replicas)
	}, login...)
}

// awaitSnapshotMessage waits until the stream has the end of a snapshot.
func (s *server) awaitSnapshotMessage() {
	s.t.Helper()
	s.askNATS("has published a snapshot", func(ctx context.Context, _ *nats.Conn, stream jetstream.Stream) error {
		_, err := stream.GetLastMsgForSubject(ctx, "grove.snapshot")
		return err
	})
}

// upToDate fails unless a stream or a consumer has a leader, and all other replicas follow it.
func upToDate(group *jetstream.ClusterInfo, replicas int) error {
	behind := func(p *jetstream.PeerInfo) bool { return !p.Current || p.Offline }
	if replicas > 1 && (group == nil || group.Leader == "" || len(group.Replicas) != replicas-1 || slices.ContainsFunc(group.Replicas, behind)) {
		return fmt.Errorf("not all %d replicas are up to date: %+v", replicas, group)
	}
	return nil
}

// subscribe creates a node and a consumer of its changes. It handles one change, so that the consumer has a place to lose.
func subscribe(s *server, replicas int, login ...nats.Option) *subscriber {
	name := "events-" + rand.Text()
	r := &subscriber{node: "/" + name, login: login, replicas: replicas, config: jetstream.ConsumerConfig{
		Durable: name, FilterSubject: "grove.changed." + name, AckPolicy: jetstream.AckExplicitPolicy, MaxAckPending: 1, AckWait: 2 * time.Second,
	}}
	s.awaitStream(replicas, login...)
	must(s.t, do(s.t, s.dial(), sdk.Op{Kind: sdk.OpCreate, Path: r.node, ACL: sdk.OpenACL()}, sdk.CodeNodeExists))
	r.write(s)
	r.read(s)
	return r
}

// write makes the change that the next read must get.
func (r *subscriber) write(s *server) {
	k := s.dial()
	must(s.t, set(s.t, k, r.node, fmt.Append(nil, len(r.handled)), int32(len(r.handled))))
	_ = k.Close() // an election can hide the answer
}

// read checks that the consumer continues with the last change, and acknowledges it. It returns when all replicas are up to
// date, so that the next member may stop.
func (r *subscriber) read(s *server) {
	s.awaitStream(r.replicas, r.login...)
	var msg jetstream.Msg
	s.askNATS("delivers a change", func(ctx context.Context, _ *nats.Conn, stream jetstream.Stream) error {
		consumer, err := stream.CreateOrUpdateConsumer(ctx, r.config)
		if err == nil {
			msg, err = consumer.Next(jetstream.FetchContext(ctx))
		}
		return err
	}, r.login...)
	if got := string(msg.Data()); got != fmt.Sprint(len(r.handled)) {
		s.t.Fatalf("%s, %s: the consumer continues with change %s, want %d", s.ID, s.version.name, got, len(r.handled))
	}
	r.handled = append(r.handled, msg)
	s.askNATS("stores the consumer's place", func(ctx context.Context, conn *nats.Conn, stream jetstream.Stream) error {
		if _, err := conn.RequestWithContext(ctx, msg.Reply(), []byte("+ACK")); err != nil {
			return err
		}
		consumer, err := stream.Consumer(ctx, r.config.Durable)
		if err != nil {
			return err
		}
		info := consumer.CachedInfo()
		if info.NumAckPending > 0 || info.NumPending > 0 {
			return fmt.Errorf("%d messages are not acknowledged, and %d not delivered", info.NumAckPending, info.NumPending)
		}
		return upToDate(info.Cluster, r.replicas)
	}, r.login...)
	if !r.renumbered {
		r.checkStream(s)
	}
}

// checkStream checks that the stream still has every handled message under its number, with the same time, id and data.
func (r *subscriber) checkStream(s *server) {
	for _, want := range r.handled {
		place, err := want.Metadata()
		must(s.t, err)
		var got *jetstream.RawStreamMsg
		s.askNATS("has an earlier message", func(ctx context.Context, _ *nats.Conn, stream jetstream.Stream) error {
			got, err = stream.GetMsg(ctx, place.Sequence.Stream)
			return err
		}, r.login...)
		id := want.Headers().Get(nats.MsgIdHdr)
		if !got.Time.Equal(place.Timestamp) || got.Header.Get(nats.MsgIdHdr) != id || !slices.Equal(got.Data, want.Data()) {
			s.t.Errorf("%s, %s: the stream has %+v, want %s of %v with %q", s.ID, s.version.name, got, id, place.Timestamp, want.Data())
		}
	}
}
