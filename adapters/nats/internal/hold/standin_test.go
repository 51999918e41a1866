package hold

import (
	"context"
	"errors"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/backlog"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

// Programs of every style start before the stream exists. Each gets its changes, and no pull request has to expire first.
func TestConsumersStartBeforeTheStream(t *testing.T) {
	for _, user := range []string{"all", "listed", "login"} {
		natstest.Subtest(t, user, func(t *testing.T) {
			f := newFixture(t, nil)
			conn, ctx := f.connect(user), t.Context()
			js, legacy := jetStream(conn), must(conn.JetStream(nats.MaxWait(hangTimeout)))
			got, want := map[string]*bodies{}, map[string]string{}
			collect := func(who, changes string) func([]byte) {
				got[who], want[who] = new(bodies), changes
				return got[who].add
			}
			consume := func(c jetstream.Consumer, add func([]byte)) {
				t.Cleanup(must(c.Consume(func(m jetstream.Msg) { add(m.Data()) }, jetstream.PullExpiry(never))).Stop)
			}
			subscribe := func(add func([]byte), options ...nats.SubOpt) {
				must(legacy.Subscribe("grove.>", func(m *nats.Msg) { add(m.Data) }, options...))
			}
			past := time.Now().Add(-never)
			for changes, config := range map[string]jetstream.ConsumerConfig{
				"1234567": {Durable: "all"},
				"1357":    {FilterSubject: "grove.*.a", DeliverPolicy: jetstream.DeliverByStartTimePolicy, OptStartTime: &past},
				"7":       {Durable: "new", DeliverPolicy: jetstream.DeliverNewPolicy},
				"57":      {Durable: "last", DeliverPolicy: jetstream.DeliverLastPolicy, FilterSubject: "grove.*.a"},
				"12567":   {Durable: "each", DeliverPolicy: jetstream.DeliverLastPerSubjectPolicy, FilterSubject: "grove.>"},
				"4567":    {Durable: "fourth", DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: 4},
			} {
				config.InactiveThreshold = never
				consume(must(js.CreateOrUpdateConsumer(ctx, "GROVE", config)), collect("the consumer for "+changes, changes))
			}
			consume(must(js.OrderedConsumer(ctx, "GROVE", jetstream.OrderedConsumerConfig{})), collect("ordered", "1234567"))
			subscribe(collect("legacy ordered", "1234567"), nats.OrderedConsumer())
			subscribe(collect("legacy push", "7"), nats.DeliverNew())
			must(legacy.AddConsumer("GROVE", &nats.ConsumerConfig{Durable: "bound", DeliverSubject: conn.NewInbox()}))
			subscribe(collect("legacy bound", "1234567"), nats.Bind("GROVE", "bound"))
			fetched, add := must(must(js.CreateConsumer(ctx, "GROVE", jetstream.ConsumerConfig{Durable: "fetch"})).
				Fetch(7, jetstream.FetchMaxWait(never))), collect("Fetch", "1234567")
			pulling, addPulled := must(legacy.PullSubscribe("grove.>", "pull")), collect("legacy Fetch", "1234567")
			go func() {
				for m := range fetched.Messages() {
					add(m.Data())
				}
			}()
			go func() {
				for err := error(nil); err == nil; {
					var batch []*nats.Msg
					batch, err = pulling.Fetch(3, nats.MaxWait(never))
					for _, m := range batch {
						addPulled(m.Data)
					}
				}
			}()
			must(js.AccountInfo(ctx)) // the pull requests before it have arrived

			f.finish()
			for who, b := range got {
				b.expect(t, who, want[who])
			}
		})
	}
}

// The stand-in describes the stream, its messages and its consumers as the real stream does later.
func TestStandInAnswersLikeTheFilledStream(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		f := newFixture(t, nil)
		js, ctx, future := jetStream(f.connect("all")), t.Context(), time.Now().Add(never).UTC()
		ask := func() (answers []any) {
			stream := must(js.Stream(ctx, "GROVE"))
			for _, config := range []jetstream.ConsumerConfig{
				{Durable: "all", Replicas: 1, MaxAckPending: 1},
				{Durable: "new", DeliverPolicy: jetstream.DeliverNewPolicy},
				{Durable: "last", DeliverPolicy: jetstream.DeliverLastPolicy, FilterSubjects: []string{"grove.*.a", "grove.gap"}},
				{Durable: "each", DeliverPolicy: jetstream.DeliverLastPerSubjectPolicy, FilterSubject: "grove.>"},
				{Durable: "fourth", DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: 4, FilterSubject: "grove.*.b"},
				{Durable: "later", DeliverPolicy: jetstream.DeliverByStartTimePolicy, OptStartTime: &future},
			} {
				info := must(stream.CreateConsumer(ctx, config)).CachedInfo() // fails on the real stream if a setting has changed
				answers = append(answers, info.Config, info.NumPending, info.Delivered, info.AckFloor)
			}
			_, invalid := stream.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "copies", Replicas: 3})
			_, noMessage := stream.GetMsg(ctx, 7)
			_, noStream := js.Stream(ctx, "OTHER")
			listed := <-js.ListStreams(ctx).Info()
			listed.Config.Metadata = nil // the adapter keeps its notes there
			return append(answers, invalid.Error(), noMessage, noStream, listed.State, listed.Config, must(stream.Info(ctx)).State,
				*must(stream.GetLastMsgForSubject(ctx, "grove.*.a")))
		}
		time.Sleep(time.Millisecond) // the time of a message is the end of its millisecond, but never in the future
		before := ask()
		if left := must(os.ReadDir(f.settings.StoreDir)); len(left) != 1 || left[0].Name() != "lock" {
			t.Errorf("the stand-in has left files: %v", left)
		}
		f.fill()
		check(t, f.Release(ctx))
		for i, after := range ask() {
			if !reflect.DeepEqual(before[i], after) {
				t.Errorf("answer %d of the stand-in:\n%+v\nof the stream:\n%+v", i, before[i], after)
			}
		}
	})
}

// The stand-in accepts a consumer with three replicas, and the stream gets fewer. The consumer goes on; the log names it.
func TestConsumerOutlivesAStreamWithFewerReplicas(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		f := newFixture(t, nil)
		config := jetstream.ConsumerConfig{Durable: "fixed", DeliverPolicy: jetstream.DeliverNewPolicy}
		consumer := must(jetStream(f.connect("all")).CreateConsumer(t.Context(), "GROVE", config))
		standIn := f.standInOf()
		standIn.mu.Lock()
		standIn.consumers["fixed"].declared.Config.Replicas = 3 // only the stand-in of a cluster accepts that
		standIn.mu.Unlock()
		f.finish()
		if msg, err := consumer.Next(jetstream.FetchMaxWait(hangTimeout)); err != nil || string(msg.Data()) != "7" {
			t.Errorf("the first change after the fill: %v, %v", msg, err)
		}
		if !f.hasLogged("must leave num_replicas out") {
			t.Error("the log does not name the consumer")
		}
	})
}

// The stream gets the consumers as their clients have left them, also after a restart of the server.
func TestReleaseCreatesWhatClientsHaveLeft(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		f := newFixture(t, nil)
		conn, ctx := f.connect("all"), t.Context()
		js := jetStream(conn)
		for _, name := range []string{"updated", "deleted", "paused"} {
			must(js.CreateConsumer(ctx, "GROVE", jetstream.ConsumerConfig{Durable: name}))
		}
		must(js.UpdateConsumer(ctx, "GROVE", jetstream.ConsumerConfig{Durable: "updated", MaxAckPending: 5}))
		check(t, js.DeleteConsumer(ctx, "GROVE", "deleted"))
		must(js.PauseConsumer(ctx, "GROVE", "paused", time.Now().Add(never)))
		must(js.CreateConsumer(ctx, "GROVE", jetstream.ConsumerConfig{Durable: "expired", InactiveThreshold: time.Millisecond}))
		must(send(conn, "CONSUMER.CREATE.GROVE", `{"stream_name":"GROVE","config":{"description":"nameless","inactive_threshold":3600000000000}}`).
			NextMsg(hangTimeout))
		describe := func(js jetstream.JetStream) map[string]any {
			all := map[string]any{}
			for info := range must(js.Stream(ctx, "GROVE")).ListConsumers(ctx).Info() {
				all[info.Name] = []any{info.Config.Description, info.Config.MaxAckPending, info.Paused}
			}
			return all
		}
		await(t, "the idle consumer expires", func() bool { return f.standInOf().consumer("expired") == nil })
		before := describe(js)

		f.stop()
		f.start()
		f.finish()
		if after := describe(f.own()); len(before) != 3 || !reflect.DeepEqual(before, after) {
			t.Errorf("the stand-in had %v, and the stream has %v", before, after)
		}
	})
}

func (f *fixture) standInOf() *standIn {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.standIn
}

// Clients that wait hear heartbeats and the end of their pull requests, but never that the stream has no messages.
func TestStandInKeepsClientsAlive(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		f := newFixture(t, nil)
		conn := f.connect("login")
		must(jetStream(conn).CreateConsumer(t.Context(), "GROVE", jetstream.ConsumerConfig{Durable: "c"}))
		once := send(conn, "CONSUMER.MSG.NEXT.GROVE.c", `{"batch":1,"no_wait":true}`)
		pushed := must(conn.SubscribeSync(conn.NewInbox()))
		must(must(conn.JetStream(nats.MaxWait(hangTimeout))).AddConsumer("GROVE",
			&nats.ConsumerConfig{Durable: "push", DeliverSubject: pushed.Subject, Heartbeat: 100 * time.Millisecond}))
		for what, test := range map[string]struct {
			answers *nats.Subscription
			status  string
		}{
			"a long pull":     {send(conn, "CONSUMER.MSG.NEXT.GROVE.c", `{"batch":1,"expires":3600000000000,"idle_heartbeat":1000000}`), "100"},
			"a short pull":    {send(conn, "CONSUMER.MSG.NEXT.GROVE.c", `{"batch":1,"expires":50000000}`), "408"},
			"a foreign pull":  {send(conn, "CONSUMER.MSG.NEXT.GROVE.other", `{"batch":1,"expires":50000000}`), "408"},
			"a bad pull":      {send(conn, "CONSUMER.MSG.NEXT.GROVE.c", `{"batch":`), "400"},
			"a push consumer": {pushed, "100"},
		} {
			if got := must(test.answers.NextMsg(hangTimeout)).Header.Get("Status"); got != test.status {
				t.Errorf("%s got the status %q, want %s", what, got, test.status)
			}
		}
		f.finish()
		if m := must(once.NextMsg(hangTimeout)); m.Header.Get("Status") == "404" {
			t.Error("a pull that does not wait was told that there are no messages")
		}
	})
}

// While the survey is late, clients still get their consumers, and learn that messages wait. Other requests wait.
func TestLateSurvey(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		f := newFixture(t, func(f *fixture) {
			f.delays.guess = 0
			f.config.Survey = func(context.Context) (*backlog.Index, error) { return nil, errors.New("the disk is slow") }
		})
		conn := f.connect("all")
		message := send(conn, "STREAM.MSG.GET.GROVE", `{"seq":1}`)
		subjects := send(conn, "STREAM.INFO.GROVE", `{"subjects_filter":">"}`)
		stream := must(jetStream(conn).Stream(t.Context(), "GROVE"))
		consumer := must(stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "c"}))
		if stream.CachedInfo().State.Msgs == 0 || consumer.CachedInfo().NumPending == 0 {
			t.Errorf("the stream looks empty: %+v, %+v", stream.CachedInfo().State, consumer.CachedInfo())
		}
		await(t, "the log names the cause", func() bool { return f.hasLogged("the disk is slow") })
		f.finish()
		expectAnswer(t, message, "grove.created.a")
		expectAnswer(t, subjects, "grove.changed.b")
	})
}

// A Release that comes too early loses nothing, and a consumer that the stream refuses keeps no other waiting.
func TestReleaseSurvivesFailures(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		f := newFixture(t, nil)
		conn, ctx := f.connect("all"), t.Context()
		for _, name := range []string{"good", "taken"} {
			must(jetStream(conn).CreateConsumer(ctx, "GROVE", jetstream.ConsumerConfig{Durable: name}))
		}
		pull := send(conn, "CONSUMER.MSG.NEXT.GROVE.good", "")
		check(t, f.server.Wake())
		if err := f.Release(ctx); err == nil {
			t.Fatal("Release succeeds without a stream")
		}
		f.fill()
		must(f.own().CreateConsumer(ctx, "GROVE", jetstream.ConsumerConfig{Durable: "taken", MaxAckPending: 5}))
		check(t, f.Release(ctx))
		expectAnswer(t, pull, "1")
		if taken := must(f.own().Consumer(ctx, "GROVE", "taken")).CachedInfo(); taken.Config.MaxAckPending != 5 || !f.hasLogged("consumer=taken") {
			t.Errorf("the consumer of another client was changed, or the log does not name it: %+v", taken.Config)
		}
	})
}
