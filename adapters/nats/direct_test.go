package nats_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// settledStatus returns the status of the adapter once that is idle.
func settledStatus(t *testing.T, conn *client.Conn) (status nats.Metrics) {
	t.Helper()
	natstest.Settle()
	reply, err := conn.Request("grove-service.status", nil, patience)
	if err == nil {
		err = json.Unmarshal(reply.Data, &status)
	}
	if err != nil {
		t.Fatal(err)
	}
	return status
}

// Logins, plain subscribers, requests and a team's consumer leave the shared stream at rest, also after a restart.
// A snapshot that names it wakes it for good.
func TestSharedStreamRestsUntilItIsUsed(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		settings := map[string]any{"rest": true, "store_dir": dir}
		o := openTeams(t, settings)
		restart := func() {
			o.adapter.stop()
			o.write("/config", "unheard")
			o.serve(settings)
		}
		for _, value := range []string{"1", "2"} {
			stranger := o.connect("")
			plain, ann := subscribe(t, stranger, "grove.*.config"), subscribe(t, o.connect("ann"), "grove.created.red.>")
			worker := declare(t, o.connect(o.tokenFor("ann", "/red")), "worker", "grove.created.red.>")
			o.write("/unwanted", value)
			o.write("/red/"+value, "")
			o.write("/config", value)
			if got := string(heard(t, plain).Data); got != value {
				t.Errorf("the plain subscriber hears %q, want %q", got, value)
			}
			hears(t, "ann", ann, "grove.created.red."+value+"=")
			takes(t, worker, "created.red."+value+"=")
			problems := findings(t, stranger)
			status := settledStatus(t, stranger)
			stored, _ := filepath.Glob(filepath.Join(dir, "jetstream", "$G", "streams", "*"))
			if !status.Resting || !status.Publishes || status.Messages != 1 || len(stored)+len(problems) > 0 {
				t.Fatalf("status %+v, streams %q, findings %q", status, stored, problems)
			}
			restart()
		}
		stranger := o.connect("")
		if _, err := stranger.Request("$JS.API.STREAM.INFO.GROVE", nil, patience); err != nil {
			t.Fatal(err)
		}
		await(t, "the stream is filled", func() bool {
			status := settledStatus(t, stranger)
			return !status.Resting && !status.Filling
		})
		restart()
		if settledStatus(t, o.connect("")).Resting {
			t.Error("the stream rests again")
		}
		takes(t, declare(t, o.connect(""), "late", "grove.*.unwanted"), "created.unwanted=1", "changed.unwanted=2")
	})
}

// The stream wakes between writes. A plain subscriber hears each once and none of a space, the stream has each once, and a
// consumer of new changes gets none from the time of rest.
func TestPlainSubscriberOutlastsTheWaking(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, map[string]any{"rest": true})
		o.write("/n", "before the login")
		conn := o.connect("")
		plain := subscribe(t, conn, "grove.>")
		o.write("/red/secret", "")
		o.write("/n", "at rest")
		hears(t, "at rest", plain, "grove.changed.n=at rest")

		created := subscribe(t, conn, conn.NewInbox())
		request := `{"stream_name":"GROVE","config":{"durable_name":"new","deliver_policy":"new","ack_policy":"explicit"}}`
		if err := conn.PublishRequest("$JS.API.CONSUMER.CREATE.GROVE.new", created.Subject, []byte(request)); err != nil {
			t.Fatal(err)
		}
		var changes []string
		for i := range 100 {
			if i == 99 {
				heard(t, created)
			}
			o.write("/n", fmt.Sprint(i))
			changes = append(changes, fmt.Sprint("changed.n=", i))
			hears(t, "while it wakes", plain, "grove."+changes[i])
		}
		takes(t, declare(t, conn, "all", "grove.*.n"), append([]string{"created.n=before the login", "changed.n=at rest"}, changes...)...)
		consumer, err := jetStream(t, conn).Consumer(untilHang(t), "GROVE", "new")
		if err != nil {
			t.Fatal(err)
		}
		first, err := consumer.Next(jetstream.FetchMaxWait(patience))
		if err != nil || len(first.Data()) > len("99") {
			t.Errorf("the consumer of new changes begins with %v: %v", first, err)
		}
	})
}

// A member can still publish directly when another has just created the stream, which must not store that message.
func TestNoStreamStoresADirectMessage(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, map[string]any{"rest": true})
		plain := subscribe(t, o.connect(""), "grove.>")
		o.write("/n", "")
		msg := heard(t, plain)

		js := jetStream(t, connect(t, startServer(t, func(*server.Options) {}).ClientURL()))
		if _, err := js.CreateStream(untilHang(t), jetstream.StreamConfig{Name: "GROVE", Subjects: []string{"grove.>"}}); err != nil {
			t.Fatal(err)
		}
		if _, err := js.PublishMsg(untilHang(t), msg); !jsapi.IsConflict(err) {
			t.Errorf("the stream answers %v", err)
		}
	})
}

// changeCounter counts the changes that the feeds without a login return.
type changeCounter struct {
	*core.Node
	changes atomic.Int64
}

func (h *changeCounter) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	opened, err := h.Node.Follow(ctx, want)
	return changeCountingFeed{opened, &h.changes}, err
}

type changeCountingFeed struct {
	sdk.Feed
	changes *atomic.Int64
}

func (f changeCountingFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	n, err := f.Feed.Next(ctx, dst)
	for _, txn := range dst[:n] {
		f.changes.Add(int64(len(txn.Changes)))
	}
	return n, err
}

func TestDirectPublisherReadsOnlyWantedChanges(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{})
		host := &changeCounter{Node: o.node}
		o.adapter = start(t, host, []string{"feed", "read", "as:ip", "streams"}, map[string]any{"rest": true, "store_dir": t.TempDir(), "listen": "127.0.0.1:0"})
		await(t, "the adapter listens", func() bool { o.url, _ = o.adapter.Ready(); return o.url != "" })
		conn := o.connect("")
		await(t, "the adapter publishes", o.adapter.publishes)
		sleeps := func() {
			t.Helper()
			for range 5 {
				host.changes.Store(0)
				o.write("/other", "")
				time.Sleep(10 * time.Millisecond)
				synctest.Wait()
			}
			if n := host.changes.Load(); n > 0 {
				t.Fatalf("the adapter reads a change that nobody wants %d times", n)
			}
		}
		for i := range 3 {
			sleeps()
			plain := subscribe(t, conn, fmt.Sprint("grove.*.n", i))
			o.write(fmt.Sprint("/n", i), "")
			hears(t, "a new subscriber", plain, fmt.Sprint("grove.created.n", i, "="))
		}
		sleeps()
		late := subscribe(t, conn, "grove.*.other")
		fresh, err := jetStream(t, conn).CreateConsumer(untilHang(t), "GROVE", jetstream.ConsumerConfig{DeliverPolicy: jetstream.DeliverNewPolicy})
		if err != nil {
			t.Fatal(err)
		}
		o.write("/other", "new")
		hears(t, "a subscriber from just before the stream", late, "grove.changed.other=new")
		takes(t, fresh, "changed.other=new")
	})
}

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
