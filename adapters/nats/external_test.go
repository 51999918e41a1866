//go:build slow

package nats_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

// external is a nats-server that the machine has, in a process of its own.
type external struct {
	t         *testing.T
	path, dir string
	port      string
	cmd       *exec.Cmd
}

func newExternal(t *testing.T) *external {
	t.Helper()
	path, err := exec.LookPath("nats-server")
	if err != nil {
		path = "/usr/sbin/nats-server" // where Debian has it, not in everyone's PATH
	}
	if _, err := os.Stat(path); err != nil {
		t.Skip("nats-server is not installed")
	}
	_, port, _ := strings.Cut(nats.ReserveAddress(t), ":")
	e := &external{t: t, path: path, dir: t.TempDir(), port: port}
	t.Cleanup(e.kill)
	return e
}

// start runs the server and returns its address, which stays the same.
func (e *external) start() (url string) {
	e.t.Helper()
	e.cmd = exec.CommandContext(e.t.Context(), e.path, "-a", "127.0.0.1", "-p", e.port, "-js", "-sd", e.dir, "--ports_file_dir", e.dir)
	if err := e.cmd.Start(); err != nil {
		e.t.Fatal(err)
	}
	file := filepath.Join(e.dir, fmt.Sprintf("nats-server_%d.ports", e.cmd.Process.Pid))
	var ports struct{ Nats []string }
	await(e.t, "nats-server tells its port", func() bool {
		text, err := os.ReadFile(file)
		return err == nil && json.Unmarshal(text, &ports) == nil && len(ports.Nats) > 0
	})
	return ports.Nats[0]
}

func (e *external) kill() {
	if e.cmd == nil {
		return
	}
	_ = e.cmd.Process.Kill()
	_ = e.cmd.Wait() // which says that it was killed
	e.cmd = nil
}

// A server of another making and age, killed and started again while two copies publish to it: its stream has
// every change once and in order.
func TestExternalServerKilled(t *testing.T) {
	nats.Parallel(t)
	ns, node := newExternal(t), openNode(t, feed.Limits{})
	url := ns.start()
	for range 2 {
		defer start(t, node, []string{"feed"}, map[string]any{"url": url, "elect": false}).stop()
	}
	w := openWriter(t, node)
	const changes = 3000
	for i := range changes {
		w.create(fmt.Sprint("/n", i), "x")
		if i%1000 == 500 {
			ns.kill()
			ns.start()
		}
	}
	list := stream(t, url, changes)
	for i, msg := range list {
		if want := fmt.Sprint("grove.created.n", i); msg.Subject() != want {
			t.Fatalf("message %d is %s, want %s", i, msg.Subject(), want)
		}
	}
	t.Logf("%d changes, %d messages, in order", changes, len(list))
	if len(list) != changes {
		t.Errorf("%d messages for %d changes", len(list), changes)
	}
}

// What wildcards of plain NATS select at a server of another making: a subtree, a kind, one node.
func TestWildcardsAtExternalServer(t *testing.T) {
	nats.Parallel(t)
	ns, node := newExternal(t), openNode(t, feed.Limits{})
	url := ns.start()
	conn := connect(t, url)
	counts := map[string]int{"grove.>": 6, "grove.*.app.>": 4, "grove.deleted.>": 1, "grove.*.app.a": 3, "grove.created.*": 2}
	heardBy := map[string]chan *client.Msg{}
	for subject := range counts {
		heardBy[subject] = make(chan *client.Msg, 100)
		if _, err := conn.ChanSubscribe(subject, heardBy[subject]); err != nil {
			t.Fatal(err)
		}
	}
	if err := conn.FlushTimeout(patience); err != nil {
		t.Fatal(err)
	}
	a := start(t, node, []string{"feed"}, map[string]any{"url": url, "elect": false})
	w := openWriter(t, node)
	w.create("/app", "")
	w.create("/app/a", "")
	w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/app/a", Data: []byte("x")})
	w.create("/app/b.c", "")
	w.do(sdk.Op{Kind: sdk.OpDelete, Path: "/app/a"})
	w.create("/other", "")
	await(t, "everything is heard", func() bool { return len(heardBy["grove.>"]) == counts["grove.>"] })
	a.stop()
	if err := conn.FlushTimeout(patience); err != nil {
		t.Fatal(err)
	}
	for subject, want := range counts {
		if got := len(heardBy[subject]); got != want {
			t.Errorf("%s: %d messages, want %d", subject, got, want)
		}
	}
}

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
