package nats_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

// These are the stories of the start and the stop of JetStream at a single server.

func hasJetStream(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "jetstream"))
	return err == nil
}

func (o *teams) deleteConsumer(conn *client.Conn, name string) {
	o.t.Helper()
	if err := jetStream(o.t, conn).DeleteConsumer(untilHang(o.t), "GROVE", name); err != nil {
		o.t.Fatal(err)
	}
}

// Ann's account has the record of a stream. Its first request comes long after her login, and disconnects nobody.
func TestOnlyAJetStreamRequestStartsJetStream(t *testing.T) {
	for _, asker := range []string{"ann", "ben", ""} {
		natstest.Run(t, func(t *testing.T) {
			dir := t.TempDir()
			o := openSaving(t, map[string]any{"store_dir": dir})
			o.setStream("ann", "/")
			conns, subs := map[string]*client.Conn{}, map[string]*client.Subscription{}
			for _, login := range []string{"ann", "ben", ""} {
				conns[login] = o.connect(login)
				subs[login] = subscribe(t, conns[login], "grove.*.open")
			}
			o.write("/open", "1")
			for login, conn := range conns {
				hears(t, login, subs[login], "grove.created.open=1")
				follow(t, conn, "%s}", continuation(t, conn, "/open"))
				findings(t, conn)
				for _, request := range []string{"status", "consumer.list"} {
					if reply, _ := ask(t, conn, "grove-service."+request, ""); reply["error"] != nil {
						t.Errorf("%s of %q: %v", request, login, reply)
					}
				}
			}
			time.Sleep(2 * time.Minute)
			if hasJetStream(dir) {
				t.Fatal("JetStream has started")
			}
			worker := declare(t, conns[asker], "worker", "grove.*.open")
			o.write("/open", "2")
			takes(t, worker, "created.open=1", "changed.open=2")
			for login, sub := range subs {
				hears(t, login, sub, "grove.changed.open=2")
			}
		})
	}
}

// A consumer that no program reads keeps JetStream, also across a restart. So do the consumers of the other streams.
func TestJetStreamStopsAfterItsLastConsumer(t *testing.T) {
	for _, order := range [][2]string{{"ann", ""}, {"", "ann"}} {
		natstest.Run(t, func(t *testing.T) {
			settings := map[string]any{"store_dir": t.TempDir()}
			o := openSaving(t, settings)
			o.setStream("ann", "/")
			for _, login := range order {
				declare(t, o.connect(login), "worker", "grove.*.open")
			}
			o.write("/open", "1")
			o.letSave()
			o.deleteConsumer(o.connect(order[0]), "worker")
			o.letSave()
			o.adapter.stop()
			o.serveSaving(settings)
			conn := o.connect(order[1])
			time.Sleep(3 * time.Minute)
			takes(t, declare(t, conn, "worker", "grove.*.open"), "created.open=1")
			o.write("/open", "2")
			o.deleteConsumer(conn, "worker")
			time.Sleep(55 * time.Second)
			if conn.IsClosed() {
				t.Fatal("JetStream has stopped early")
			}
			time.Sleep(10 * time.Second)
			plain := subscribe(t, o.connect(""), "grove.*.open")
			o.write("/open", "3")
			hears(t, "a plain subscriber", plain, "grove.changed.open=3")
			o.letSave()
			if hasJetStream(settings["store_dir"].(string)) {
				t.Fatal("JetStream still has its files")
			}
			takes(t, declare(t, o.connect(order[1]), "next", "grove.*.open"), "created.open=1", "changed.open=2", "changed.open=3")
			o.write("/open", "4")
			hears(t, "a plain subscriber", plain, "grove.changed.open=4")
		})
	}
}

// A job runs every two minutes. Each stop of JetStream would disconnect a bystander.
func TestJetStreamDoesNotFlap(t *testing.T) {
	for name, c := range map[string]struct {
		settings map[string]any
		durable  string
		stops    int
	}{
		"ephemeral consumers":    {map[string]any{}, "", 0},
		"the bucket":             {map[string]any{"kv": "tree"}, "job", 0},
		"nats.rest is false":     {map[string]any{"rest": false}, "job", 0},
		"it deletes its durable": {map[string]any{}, "job", 3},
	} {
		natstest.Subtest(t, name, func(t *testing.T) {
			o := openWithoutTeams(t, feed.Limits{})
			o.serveSaving(c.settings)
			stops := 0
			for range max(c.stops+1, 2) {
				conn := o.connect("")
				job := createExactly(t, conn, "GROVE", jetstream.ConsumerConfig{Durable: c.durable})
				time.Sleep(2 * time.Second)
				o.deleteConsumer(conn, job.CachedInfo().Name)
				time.Sleep(2 * time.Minute)
				if conn.IsClosed() {
					stops++
				}
			}
			if stops != c.stops {
				t.Errorf("JetStream has stopped %d times, want %d", stops, c.stops)
			}
		})
	}
}

// No client comes after a restore, and the account's consumer is there all the same.
func TestSavedConsumerOfAnAccountStartsJetStream(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openSaving(t, nil)
		declare(t, o.connect("ann"), "worker", "grove.*.red.>")
		o.letSave()
		backup := o.backUp()
		o.adapter.stop()
		o = restoreTeams(t, backup)
		dir := t.TempDir()
		o.serveSaving(map[string]any{"store_dir": dir})
		time.Sleep(3 * time.Minute)
		if !hasJetStream(dir) {
			t.Fatal("JetStream is off")
		}
		hasOnlyConsumers(t, o.connect("ann"), "worker")
	})
}

// overtaken is a node whose short change log drops its oldest changes whenever a feed wants them.
type overtaken struct{ *core.Node }

func (o overtaken) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	if status, err := o.Status(ctx); err == nil && want.From == status.Floor && status.Floor < status.Last {
		return nil, &sdk.CompactedError{Floor: status.Floor + 1}
	}
	return o.Node.Follow(ctx, want)
}

func TestFirstConsumerGetsASnapshotIfWritesOvertakeTheFill(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{})
		for i := range 5 {
			o.write("/open", fmt.Sprint(i))
		}
		o.serveSavingAs(overtaken{o.node}, nil)
		worker := declare(t, o.connect(""), "worker", "grove.*.open")
		takes(t, worker, "gap.open=", "snapshot.open=4")
	})
}
