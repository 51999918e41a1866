package nats_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/consumers"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

func listedConsumers(t *testing.T, conn *client.Conn) []consumers.Lag {
	t.Helper()
	var list consumers.Listing
	msg, err := conn.Request("grove-service.consumer.list", nil, patience)
	if err != nil || json.Unmarshal(msg.Data, &list) != nil || list.Consumers == nil || list.Note != "" {
		t.Fatal(list, err)
	}
	return list.Consumers
}

// consumerNames returns the sorted names of a client's consumers.
func consumerNames(t *testing.T, conn *client.Conn) string {
	t.Helper()
	var names []string
	for _, c := range listedConsumers(t, conn) {
		names = append(names, c.Name)
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func TestOwnersListAndRemoveOnlyTheirConsumers(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{})
		o.addTeam("ann", "red")
		o.addTeam("ben", "blue")
		o.do(access.Request{Do: access.AddAccount, Name: "root", Roles: []string{"admin"}})
		grant := []string{"feed", "read", "write", "streams", "as:frontend:nats"}
		o.adapter = start(t, o.node, grant, map[string]any{"store_dir": t.TempDir(), "listen": "127.0.0.1:0"})
		await(t, "adapter publishes", o.adapter.publishes)
		o.url, _ = o.adapter.Ready()
		rootToken, _ := o.addToken("root", nil)
		ann, ben, root, guest := o.connect("ann"), o.connect("ben"), o.connect(rootToken), o.connect("")
		token, limitedRoot := o.connect(o.tokenFor("ann", "/red")), o.connect(o.tokenFor("root", "/"))
		declare(t, ann, "a")
		declare(t, ben, "b")
		declare(t, token, "t")
		await(t, "the owners are noted", func() bool { return consumerNames(t, ben) == "b" && consumerNames(t, ann) == "a t" })
		o.setStream("ann") // her consumer on the shared stream stays behind
		await(t, "ann is disconnected", func() bool { return !ann.IsConnected() })
		ann = o.connect("ann")
		for conn, want := range map[*client.Conn]string{ann: "a t", token: "t", root: "a b t", limitedRoot: "", guest: "a b"} {
			if got := consumerNames(t, conn); got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
		ofToken := listedConsumers(t, token)[0].Stream
		for i, step := range []struct {
			by     *client.Conn
			stream int64
			name   string
			code   sdk.Code
			left   string
		}{
			{ben, 0, "a", sdk.CodeNoNode, "a b t"},
			{ben, ofToken, "t", sdk.CodeNoNode, "a b t"},
			{token, 0, "a", sdk.CodeNoNode, "a b t"},
			{limitedRoot, 0, "a", sdk.CodeNoNode, "a b t"},
			{guest, 0, "a", sdk.CodeNoAuth, "a b t"},
			{ann, 0, "", sdk.CodeBadArguments, "a b t"},
			{ann, ofToken, "t", sdk.OK, "a b"},
			{ann, ofToken, "t", sdk.CodeNoNode, "a b"},
			{ann, 0, "a", sdk.OK, "b"},
			{root, 0, "b", sdk.OK, ""},
		} {
			reply, code := ask(t, step.by, "grove-service.consumer.remove", fmt.Sprintf(`{"stream":%d,"name":%q}`, step.stream, step.name))
			left := consumerNames(t, root)
			if code != strings.TrimPrefix(fmt.Sprintf("%d", step.code), "0") || left != step.left {
				t.Fatalf("step %d: got %v, and %q are left", i, reply, left)
			}
		}
	})
}

func TestMetricsCountLaggingConsumersByOwner(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		check := func(after time.Duration, want ...string) {
			t.Helper()
			<-time.After(after)
			var got []string
			for _, m := range o.adapter.Metrics() {
				if m.Name == "nats_consumers_unwell" && m.Value > 0 {
					got = append(got, fmt.Sprint(m.Labels["account"], " ", m.Labels["state"], " ", m.Value))
				}
			}
			if !slices.Equal(got, want) {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
		ann := o.connect(o.tokenFor("ann", "/red"))
		worker := declare(t, ann, "worker", "grove.*.red.>")
		declare(t, ann, "quiet", "grove.*.red.other")
		declare(t, o.connect(""), "public", "grove.*.open")
		o.write("/red/a", "1")
		o.write("/open", "2")
		check(time.Minute)
		check(100*time.Second, "(shared) lagging 1", "ann lagging 1")
		if got := listedConsumers(t, ann)[0]; got.Name != "worker" || got.State != "lagging" || got.Owner != "ann" {
			t.Errorf("the list begins with %+v", got)
		}
		takes(t, worker, "created.red.a=1")
		check(31*time.Second, "(shared) lagging 1")
	})
}

func TestLookingAtConsumersWakesNothing(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, map[string]any{"rest": true})
		<-time.After(time.Second)
		observer := o.connect("ann", client.Name(embedded.ObserverName))
		check := func(want string) {
			t.Helper()
			names := consumerNames(t, observer)
			<-time.After(time.Minute)
			if names != want || !slices.ContainsFunc(o.adapter.Metrics(), func(m sdk.Metric) bool { return m.Name == "nats_resting" && m.Value == 1 }) {
				t.Errorf("got the consumers %q, and %v", names, o.adapter.Metrics())
			}
		}
		check("")
		declare(t, o.connect(o.tokenFor("ann", "/red")), "worker") // now only the shared stream rests
		check("worker")
	})
}
