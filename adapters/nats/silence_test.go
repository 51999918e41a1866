package nats_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// fetchAll returns the subjects that a consumer delivers within some seconds. It acknowledges none.
func fetchAll(t *testing.T, c jetstream.Consumer) (subjects []string) {
	t.Helper()
	batch, err := c.Fetch(1000, jetstream.FetchMaxWait(3*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	for msg := range batch.Messages() {
		subjects = append(subjects, msg.Subject())
	}
	return subjects
}

// An archiver dies with a batch, and Grove then removes messages of that batch.
func TestBulkReaderGetsOneGapWhenItsBatchLosesMessages(t *testing.T) {
	closeBoth := func(o *teams) { o.allowOnly("/open/lost/a", "ben"); o.allowOnly("/open/lost/b", "ben") }
	for name, c := range map[string]struct {
		login string
		lose  func(*teams)
	}{
		"a path of an account": {"ann", func(o *teams) { o.setStream("ann", "/open/kept") }},
		"an account's nodes":   {"ann", closeBoth},
		"public nodes":         {"", closeBoth},
		"a new space":          {"", func(o *teams) { o.do(access.Request{Do: access.AddSpace, Name: "lost", Path: "/open/lost"}) }},
		"the stream's size": {"ann", func(o *teams) {
			for range 18 {
				o.write("/open/filler", strings.Repeat("x", 16<<10))
			}
		}},
	} {
		natstest.Subtest(t, name, func(t *testing.T) {
			o := openTeams(t, map[string]any{"max_bytes": 256 << 10})
			o.setStream("ann", "/open")
			conn := o.connect(c.login)
			bulkReader := func(name, filter string) jetstream.Consumer {
				consumer, err := jetStream(t, conn).CreateConsumer(untilHang(t), "GROVE", jetstream.ConsumerConfig{
					Durable: name, AckPolicy: jetstream.AckAllPolicy, FilterSubjects: []string{filter, "grove.gap"},
				})
				if err != nil {
					t.Fatal(err)
				}
				return consumer
			}
			archiver, finished := bulkReader("archiver", "grove.created.open.*.*"), bulkReader("finished", "grove.created.open.*.*")
			bulkReader("elsewhere", "grove.created.other")
			for _, path := range []string{"/open/kept/order", "/open/lost/a", "/open/lost/b"} {
				o.write(path, "1")
			}
			takes(t, finished, "created.open.kept.order=1", "created.open.lost.a=1", "created.open.lost.b=1")
			if batch := fetchAll(t, archiver); len(batch) != 3 {
				t.Fatalf("the first batch has %q", batch)
			}
			c.lose(o)
			time.Sleep(10 * time.Second)
			if got := fetchAll(t, archiver); !slices.Equal(got, []string{"grove.gap"}) {
				t.Errorf("the archiver gets %q, want one gap", got)
			}
			o.reportsLosses(conn, "afterwards", "archiver")
		})
	}
}

func TestPushConsumerOfAnAccountDeliversOrIsRefused(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, map[string]any{"domain": "hub"})
		o.write("/red/a", "1")
		conn := o.connect(o.tokenFor("ann", "/red"))
		inDomain, err := jetstream.NewWithDomain(conn, "hub")
		if err != nil {
			t.Fatal(err)
		}
		for i, js := range []jetstream.JetStream{jetStream(t, conn), inDomain} {
			for j, c := range []struct {
				subject  string
				delivers bool
			}{{"deliver", false}, {"_INBOX.worker", true}, {"_INBOX_worker", false}, {"_GROVE_PUSH", true}} {
				config := jetstream.ConsumerConfig{Durable: fmt.Sprint(i, "-", j), FilterSubject: "grove.*.red.a"}
				config.DeliverSubject = c.subject + "." + config.Durable
				sub := subscribe(t, conn, config.DeliverSubject)
				_, err := js.CreatePushConsumer(untilHang(t), "GROVE", config)
				if c.delivers && err == nil {
					hears(t, c.subject, sub, "grove.created.red.a=1")
				} else if c.delivers || !strings.Contains(fmt.Sprint(err), "below _INBOX") {
					t.Errorf("%s: %v", c.subject, err)
				}
			}
		}
		older := client.NewMsg("$JS.API.CONSUMER.DURABLE.CREATE.GROVE.old")
		older.Data = []byte(`{"stream_name":"GROVE","config":{"durable_name":"old","deliver_subject":"deliver"}}`)
		if reply, err := conn.RequestMsg(older, patience); err != nil || !strings.Contains(string(reply.Data), "below _INBOX") {
			t.Errorf("the request of an older library: %v %v", reply, err)
		}
	})
}

func TestConsumerStartsAtItsTimeInANewStream(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeamsWithStreams(t, map[string]any{"rest": true})
		var times []time.Time
		for i := range 5 {
			times = append(times, time.Now())
			o.write("/open", fmt.Sprint(i))
			time.Sleep(time.Second)
		}
		times = append(times, time.Now().Add(-time.Millisecond))
		startAt := func(login string, i int) (jetstream.Consumer, error) {
			return jetStream(t, o.connect(login)).CreateOrUpdateConsumer(untilHang(t), "GROVE", jetstream.ConsumerConfig{
				Durable: fmt.Sprint("worker", i), DeliverPolicy: jetstream.DeliverByStartTimePolicy, OptStartTime: &times[i],
				FilterSubject: "grove.*.open",
			})
		}
		for _, login := range []string{"ann", o.tokenFor("ben", "/open"), ""} {
			for i := range times {
				worker, err := startAt(login, i)
				if err == nil { // a program declares its consumer at each start
					worker, err = startAt(login, i)
				}
				if err != nil {
					t.Fatal(err)
				}
				if got := fetchAll(t, worker); len(got) != 5-i {
					t.Errorf("%.10q gets %q from change %d on", login, got, i)
				}
			}
		}
		for range 12 { // the token's stream gets only progress markers
			o.write("/other", "")
			time.Sleep(3 * time.Minute)
		}
		times = append(times, times[4])
		late, err := startAt(o.tokenFor("ben", "/open"), 6)
		if err != nil || len(fetchAll(t, late)) != 1 {
			t.Errorf("a later consumer does not get just the last change: %v", err)
		}
		times[3] = times[1]
		if _, err := startAt("ann", 3); err == nil {
			t.Error("a consumer accepts another start time, and keeps its start")
		}
	})
}

// The fill reads with the rights of its start. So it must begin again when they change.
func TestFillKeepsNoValueOfALostPath(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.write("/red/kept", "kept")
		o.write("/red/lost", "lost")
		o.adapter.stop()
		member := &slowMember{Node: o.node, resume: make(chan struct{})}
		o.serveAs(member, t.TempDir())
		member.pauses.Store(true)
		o.setStream("ann", "/red")
		time.Sleep(time.Minute)
		o.setStream("ann", "/red/kept")
		close(member.resume)
		keepsValues(t, o.connect("ann"), "kept")
	})
}

// forgetfulMember cannot tell who may read the changes up to a zxid, although its change log has them.
type forgetfulMember struct {
	*core.Node
	until int64
}

func (m forgetfulMember) FollowAs(ctx context.Context, who []sdk.Identity, want sdk.Following) (sdk.Feed, error) {
	if want.From < m.until {
		return nil, &sdk.CompactedError{Floor: m.until}
	}
	return m.Node.FollowAs(ctx, who, want)
}

func TestNewStreamGetsASnapshotInPlaceOfChangesWithUnknownReaders(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.write("/red/a", "1")
		status, err := o.node.Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		o.adapter.stop()
		o.serveAs(forgetfulMember{o.node, status.Last}, t.TempDir())
		o.setStream("ann", "/red")
		worker := declare(t, o.connect("ann"), "worker", "grove.gap", "grove.*.red.a")
		o.write("/red/a", "2")
		takes(t, worker, "gap=", "gap=", "snapshot.red.a=1", "changed.red.a=2")
	})
}
