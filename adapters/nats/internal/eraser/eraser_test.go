package eraser

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// closingHost has a change log in which the zxid 2n-1 creates the node /n, and the zxid 2n closes it.
type closingHost struct {
	sdk.UnimplementedHost
	nodes int64
}

func (h closingHost) Status(context.Context) (sdk.Status, error) {
	return sdk.Status{Zxid: 2 * h.nodes, Last: 2 * h.nodes}, nil
}

func (h closingHost) Follow(_ context.Context, want sdk.Following) (sdk.Feed, error) {
	return &closingFeed{want.From / 2}, nil
}

// closingFeed returns the closings after that of a node.
type closingFeed struct{ node int64 }

func (f *closingFeed) Close() error { return nil }

func (f *closingFeed) Next(_ context.Context, dst []sdk.Transaction) (int, error) {
	f.node++
	dst[0] = *transaction(2 * f.node)
	return 1, nil
}

func transaction(zxid int64) *sdk.Transaction {
	change := sdk.Change{Kind: sdk.Created, Path: fmt.Sprint("/", (zxid+1)/2), Data: []byte("secret")}
	if zxid%2 == 0 {
		change.Kind, change.Data, change.Private = sdk.ACLChanged, nil, true
	}
	return &sdk.Transaction{Zxid: zxid, Changes: []sdk.Change{change}}
}

// story is a stream on virtual time.
type story struct {
	t  *testing.T
	js jetstream.JetStream
}

func tell(t *testing.T, run func(story)) {
	synctest.Test(t, func(t *testing.T) {
		s, err := server.NewServer(&server.Options{DontListen: true, JetStream: true, StoreDir: t.TempDir(), NoSigs: true})
		check(t, err)
		s.Start()
		defer func() { s.Shutdown(); s.WaitForShutdown(); time.Sleep(time.Hour) }()
		conn, err := nats.Connect("", nats.InProcessServer(s))
		check(t, err)
		defer conn.Close()
		js, err := jetstream.New(conn)
		check(t, err)
		run(story{t, js})
	})
}

func (s story) create(config jetstream.StreamConfig) {
	config.Name, config.Subjects, config.Storage = "S", []string{"s.>"}, jetstream.MemoryStorage
	_, err := s.js.CreateStream(s.t.Context(), config)
	check(s.t, err)
}

// publish stores the creation and the closing of some nodes.
func (s story) publish(first, last int64) {
	for zxid := 2*first - 1; zxid <= 2*last; zxid++ {
		_, err := s.js.PublishMsg(s.t.Context(), message.Format{Prefix: "s", MaxPayload: 1 << 20}.Change(transaction(zxid), 0).NATS())
		check(s.t, err)
	}
}

// erase runs a new eraser for a minute, and returns how many requests it has made.
func (s story) erase(nodes int64) uint64 {
	before := s.js.Conn().Stats().OutMsgs
	stop, err := new(Eraser).Start(s.t.Context(), Config{
		Host: closingHost{nodes: nodes}, JetStream: s.js, Stream: "S", Prefix: "s", Idle: func() bool { return false }, Log: slog.Default(),
	})
	check(s.t, err)
	time.Sleep(time.Minute)
	stop()
	return s.js.Conn().Stats().OutMsgs - before
}

func (s story) wantOnlyClosings(count uint64) {
	s.t.Helper()
	stream, err := s.js.Stream(s.t.Context(), "S")
	check(s.t, err)
	if _, err := stream.GetLastMsgForSubject(s.t.Context(), "s.created.>"); err == nil || stream.CachedInfo().State.Msgs != count {
		s.t.Errorf("the stream has %d messages, want %d closings", stream.CachedInfo().State.Msgs, count)
	}
}

func TestTheNextEraserGoesOnAtTheBookmark(t *testing.T) {
	tell(t, func(s story) {
		const nodes = bookmarkClosings + 10
		s.create(jetstream.StreamConfig{})
		s.publish(1, nodes)
		s.erase(nodes)
		s.publish(nodes+1, nodes+5)
		if requests := s.erase(nodes + 5); requests > 100 {
			s.t.Errorf("the second eraser has made %d requests", requests)
		}
		s.wantOnlyClosings(nodes + 5)
	})
}

func TestTheEraserSkipsClosingsBeforeTheFirstMessage(t *testing.T) {
	tell(t, func(s story) {
		s.create(jetstream.StreamConfig{})
		s.publish(1_000_001, 1_000_003)
		if requests := s.erase(1_000_003); requests > 100 {
			s.t.Errorf("the eraser has made %d requests", requests)
		}
		s.wantOnlyClosings(3)
	})
}

func TestTheBookmarkGoesBackWhenTheStreamHasLostMessages(t *testing.T) {
	tell(t, func(s story) {
		s.create(Erased(jetstream.StreamConfig{}, 20))
		s.erase(10) // it ends before the publisher has stored the lost messages again
		s.publish(1, 10)
		s.erase(10)
		s.wantOnlyClosings(10)
	})
}

func TestTheEraserReadsABoundedNumberOfClosingsAhead(t *testing.T) {
	e, host := new(Eraser), closingHost{nodes: maxPending + 5}
	for _, want := range []int{maxPending, 5} {
		check(t, e.readLog(t.Context(), host))
		check(t, e.readLog(t.Context(), host))
		if len(e.pending) != want {
			t.Fatalf("%d closings are pending, want %d", len(e.pending), want)
		}
		e.pending = nil
	}
}
