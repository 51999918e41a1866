//go:build slow

package nats_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/core/feed"
)

// sourceInManual returns the settings that the manual gives for a sourced stream.
func sourceInManual(t *testing.T) (consumer jetstream.ConsumerConfig, source jetstream.StreamSource) {
	page, err := os.ReadFile("../../cmd/grove/manual/nats-reference.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(page), "### Sourced streams and leaf nodes")
	for _, settings := range []any{&consumer, &source} {
		_, rest, _ = strings.Cut(rest, "```json")
		if err := json.NewDecoder(strings.NewReader(rest)).Decode(settings); err != nil {
			t.Fatal(err)
		}
	}
	return consumer, source
}

func TestSourcedStreamOnALeafGetsAGapAfterAnAbsence(t *testing.T) {
	var hubOptions *server.Options
	hub := startServer(t, func(o *server.Options) {
		o.ServerName, o.JetStreamDomain, hubOptions = "hub", "hub", o
		o.LeafNode = server.LeafNodeOpts{Host: "127.0.0.1", Port: server.RANDOM_PORT}
	})
	dir := t.TempDir()
	startLeaf := func() (*server.Server, jetstream.JetStream) {
		leaf := startServer(t, func(o *server.Options) {
			o.ServerName, o.JetStreamDomain, o.StoreDir = "leaf", "leaf", dir
			o.LeafNode.Remotes = []*server.RemoteLeafOpts{{URLs: []*url.URL{{Scheme: "nats", Host: fmt.Sprint("127.0.0.1:", hubOptions.LeafNode.Port)}}}}
		})
		await(t, "the leaf connects", func() bool { return leaf.NumLeafNodes() == 1 })
		return leaf, jetStream(t, connect(t, leaf.ClientURL()))
	}
	reader := func(js jetstream.JetStream, stream string) jetstream.Consumer {
		c, err := js.CreateOrUpdateConsumer(untilHang(t), stream, jetstream.ConsumerConfig{Durable: "reader"})
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	o := openWithoutTeams(t, feed.Limits{})
	a := start(t, o.node, []string{"feed", "read"}, map[string]any{"url": hub.ClientURL(), "max_bytes": 256 << 10})
	await(t, "adapter publishes", a.publishes)
	conn := connect(t, hub.ClientURL())
	consumer, advised := sourceInManual(t)
	if _, err := jetStream(t, conn).CreatePushConsumer(untilHang(t), "GROVE", consumer); err != nil {
		t.Fatal(err)
	}
	leaf, js := startLeaf()
	o.write("/app/a", "before")
	usual := jetstream.StreamSource{Name: "GROVE", External: advised.External, FilterSubject: "grove.*.app.>"}
	for name, source := range map[string]*jetstream.StreamSource{"ADVISED": &advised, "USUAL": &usual} {
		if _, err := js.CreateStream(untilHang(t), jetstream.StreamConfig{Name: name, Sources: []*jetstream.StreamSource{source}}); err != nil {
			t.Fatal(err)
		}
		takes(t, reader(js, name), "created.app.a=before")
	}

	leaf.Shutdown()
	leaf.WaitForShutdown()
	o.write("/app/a", "dropped")
	for range 40 {
		o.write("/filler", strings.Repeat("x", 16<<10))
	}
	o.write("/app/b", "after")
	takes(t, declare(t, conn, "witness", "grove.created.app.b"), "created.app.b=after")

	_, js = startLeaf()
	if gap := takes(t, reader(js, "ADVISED"), "gap="); gap.Headers().Get("Grove-Gap-Consumers") != consumer.Durable {
		t.Errorf("the gap has the headers %v", gap.Headers())
	}
	takes(t, reader(js, "ADVISED"), "created.app.b=after")
	takes(t, reader(js, "USUAL"), "created.app.b=after") // as the manual warns
}
