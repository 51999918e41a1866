package nats_test

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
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
		if _, err := stranger.Request("grove-service.snapshot", []byte(`{"path":"/config"}`), patience); err != nil {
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
