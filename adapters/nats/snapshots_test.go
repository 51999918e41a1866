package nats_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/mirror"
	"github.com/grove-coordination/grove/sdk/mirror/natsmirror"
)

const snapshotSubject = "grove-service.snapshot"

// snapshotPage is a reply to a request for a snapshot.
type snapshotPage struct {
	Zxid     int64
	Sequence uint64
	Subjects []string
	Next     string
	Nodes    []struct {
		Path, Data string
		Withheld   bool `json:"data_withheld"`
		Truncated  bool `json:"data_truncated"`
	}
	Error struct {
		Code sdk.Code
		Text string
	}
}

func askPage(t *testing.T, conn *client.Conn, subject, body string) (p snapshotPage) {
	t.Helper()
	msg, err := conn.Request(subject, []byte(body), patience)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(msg.Data, &p); err != nil {
		t.Fatal(err)
	}
	return p
}

// serving starts an adapter, waits until it publishes, and returns a connection to its NATS server.
func serving(t *testing.T, host sdk.Host, ns *server.Server, settings map[string]any) *client.Conn {
	t.Helper()
	settings["url"] = ns.ClientURL()
	a := start(t, host, grants, settings)
	t.Cleanup(a.stop)
	await(t, "adapter publishes", a.publishes)
	return connect(t, ns.ClientURL())
}

// readUntil reads the stream with a consumer, up to the first message about the path last.
func readUntil(t *testing.T, consumer jetstream.Consumer, last string) (list []jetstream.Msg) {
	t.Helper()
	for len(list) == 0 || list[len(list)-1].Headers().Get("Grove-Path") != last {
		msg, err := consumer.Next(jetstream.FetchMaxWait(patience))
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, msg)
	}
	return list
}

func newConsumer(t *testing.T, conn *client.Conn, sequence uint64, filters ...string) jetstream.Consumer {
	t.Helper()
	js := jetStream(t, conn)
	consumer, err := js.CreateConsumer(t.Context(), "GROVE", jetstream.ConsumerConfig{
		FilterSubjects: filters, DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: sequence,
		AckPolicy: jetstream.AckNonePolicy, InactiveThreshold: time.Hour,
	})
	if err != nil {
		t.Fatal(err)
	}
	return consumer
}

// A client reads a snapshot of several pages while the tree changes, and then gets exactly the later changes.
func TestSnapshotOnRequestContinuesInTheStream(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node := openNode(t, feed.Limits{})
		w, large := openWriter(t, node), strings.Repeat("x", 300_000)
		want := map[string]string{"/app": "a", "/app/1": large, "/app/2": large, "/app/3 é.x": large}
		for _, path := range []string{"/app", "/app/1", "/app/2", "/app/3 é.x", "/apple"} {
			w.create(path, want[path])
		}
		conn := serving(t, node, startServer(t, nil), map[string]any{})
		stream(t, conn.ConnectedUrl(), 5) // so the next message is the first one that the client needs
		first := askPage(t, conn, snapshotSubject, `{"path":"/app"}`)
		w.do(sdk.Op{Kind: sdk.OpDelete, Path: "/app/2"})
		w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/apple"})
		w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/app"})
		w.create("/app/last", "")
		got := map[string]string{}
		for p := first; ; p = askPage(t, conn, p.Next, "") {
			for _, n := range p.Nodes {
				got[n.Path] = n.Data
			}
			if p.Next == "" {
				break
			}
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("the snapshot has %d nodes, or other data: %.10q", len(got), got)
		}
		if again := askPage(t, conn, first.Next, ""); !strings.Contains(again.Error.Text, "already sent") {
			t.Errorf("a page that was requested twice: %+v", again.Error)
		}
		var later []string
		for _, msg := range readUntil(t, newConsumer(t, conn, first.Sequence, first.Subjects...), "/app/last") {
			if zxid, _ := strconv.ParseInt(msg.Headers().Get("Grove-Zxid"), 10, 64); zxid > first.Zxid {
				later = append(later, msg.Subject())
			}
		}
		if want := []string{"grove.deleted.app.2", "grove.changed.app", "grove.created.app.last"}; !slices.Equal(later, want) {
			t.Errorf("the stream continues with %q, want %q", later, want)
		}
	})
}

// The SDK's copy is right with every body. Only a new ACL costs it another snapshot.
func TestMirrorKeepsCopyThroughNATS(t *testing.T) {
	for _, body := range []string{"raw", "cloudevents-binary", "json", "cloudevents"} {
		natstest.Subtest(t, body, func(t *testing.T) {
			node := openNode(t, feed.Limits{})
			w := openWriter(t, node)
			w.create("/app", "a")
			w.create("/app/old", "\xff")
			conn := serving(t, node, startServer(t, nil), map[string]any{"body": body})
			closed := []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: sdk.SchemeDigest, ID: "ann:hash"}}}
			steps := []struct {
				nodes string
				fresh bool
				next  sdk.Op
			}{
				{`map["/app":"a" "/app/old":"\xff"]`, true, sdk.Op{Kind: sdk.OpCreate, Path: "/app/é 1", Data: []byte("b")}},
				{`map["/app":"a" "/app/old":"\xff" "/app/é 1":"b"]`, false, sdk.Op{Kind: sdk.OpDelete, Path: "/app/old"}},
				{`map["/app":"a" "/app/é 1":"b"]`, false, sdk.Op{Kind: sdk.OpSetACL, Path: "/app/é 1", ACL: closed}},
				{`map["/app":"a" "/app/é 1":""]`, true, sdk.Op{}},
			}
			ctx, stop := context.WithTimeout(t.Context(), patience)
			defer stop()
			err := mirror.Keep(ctx, natsmirror.Source(conn, ""), "/app", func(u mirror.Update) error {
				if fmt.Sprintf("%q", u.Nodes) != steps[0].nodes {
					return nil // a request that took too long has started the copy again
				}
				if steps[0].fresh != u.Fresh {
					t.Errorf("%s: fresh is %v", steps[0].nodes, u.Fresh)
				}
				if len(steps) == 1 {
					return io.EOF
				}
				w.do(steps[0].next)
				steps = steps[1:]
				return nil
			})
			if err != io.EOF {
				t.Errorf("the copy never was %s: %v", steps[0].nodes, err)
			}
		})
	}
}

// lagging is a member that says that it has applied nothing, while behind is set.
type lagging struct {
	*core.Node
	behind atomic.Bool
}

func (l *lagging) Status(ctx context.Context) (sdk.Status, error) {
	status, err := l.Node.Status(ctx)
	if l.behind.Load() {
		status.Zxid, status.Role = 0, sdk.RoleFollower
	}
	return status, err
}

func TestMemberBehindTheStreamGivesNoSnapshot(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		member, ns := &lagging{Node: openNode(t, feed.Limits{})}, startServer(t, nil)
		openWriter(t, member.Node).create("/app", "")
		conn := serving(t, member, ns, map[string]any{})
		stream(t, ns.ClientURL(), 1)
		member.behind.Store(true)
		if p := askPage(t, conn, snapshotSubject, `{"path":"/app"}`); !strings.Contains(p.Error.Text, "has not reached zxid") {
			t.Errorf("behind: %+v", p)
		}
		member.behind.Store(false)
		if p := askPage(t, conn, snapshotSubject, `{"path":"/app"}`); len(p.Nodes) != 1 || p.Sequence < 2 {
			t.Errorf("caught up: %+v", p)
		}
	})
}

func TestSnapshotOnRequestShowsWhatMessagesShow(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node := openNode(t, feed.Limits{})
		w := openWriter(t, node)
		w.create("/app", "open")
		w.do(sdk.Op{Kind: sdk.OpCreate, Path: "/app/key", Data: []byte("secret"), ACL: nobody})
		w.create("/other", "other")
		for want, settings := range map[string]map[string]any{
			"[{/app open false false} {/app/key  true false}]": {"paths": []string{"/app", "/app/**"}},
			"[{/app/key secret false false}]":                  {"paths": []string{"/*/key"}, "data": "all"},
			"[{/other  true false}]":                           {"paths": []string{"/other"}, "kinds": []string{"deleted"}},
			"[{/other other false false}]":                     {"paths": []string{"/other"}, "jetstream": false},
		} {
			conn := serving(t, node, startServer(t, nil), settings)
			if p := askPage(t, conn, snapshotSubject, `{"path":"/"}`); fmt.Sprint(p.Nodes) != want {
				t.Errorf("%v: %+v, want %s", settings, p, want)
			}
		}
	})
}

// Clients that never ask for their second page cannot take the snapshots that the publisher needs.
func TestSnapshotsOnRequestAreBounded(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node := openNode(t, feed.Limits{})
		w := openWriter(t, node)
		w.create("/small", "")
		w.create("/large", strings.Repeat("x", 9000))
		w.create("/large/child", strings.Repeat("x", 9000))
		conn := serving(t, node, startServer(t, func(o *server.Options) { o.MaxPayload = 4000 }), map[string]any{})
		began := time.Now()
		for i := range 10 {
			p := askPage(t, conn, snapshotSubject, `{"path":"/large"}`)
			if i >= 3 && p.Next != "" && time.Since(began) > 10*time.Second { // the first snapshot has expired
				continue
			}
			if i < 3 && (p.Next == "" || !p.Nodes[0].Truncated) || i >= 3 && !strings.Contains(p.Error.Text, "which is the limit") {
				t.Errorf("request %d: %+v", i, p)
			}
		}
		if p := askPage(t, connect(t, conn.ConnectedUrl()), snapshotSubject, `{"path":"/large"}`); p.Next == "" {
			t.Errorf("another client gets no place: %+v", p)
		}
		if snapshot, err := node.Snapshot(t.Context(), "/"); err != nil || snapshot.Close() != nil {
			t.Errorf("the core has no snapshot left: %v", err)
		}
		for body, nodes := range map[string]int{`{"path":"/small"}`: 1, `{"path":"/missing"}`: 0} {
			if p := askPage(t, conn, snapshotSubject, body); len(p.Nodes) != nodes || p.Zxid == 0 {
				t.Errorf("%s: %+v", body, p)
			}
		}
		for _, body := range []string{"", "/app", `{"path":"app"}`, `{"path":"/","x":1}`, `{"path":"/"}}`} {
			if p := askPage(t, conn, snapshotSubject, body); p.Error.Code != sdk.CodeBadArguments {
				t.Errorf("%q: %+v", body, p)
			}
		}
	})
}

// Subscribers with a filter learn of a gap, and of the nodes that were deleted in it.
func TestFilteredSubscribersLearnOfAGap(t *testing.T) {
	for name, wrap := range map[string]func(*core.Node) sdk.Host{
		"snapshot of the core": func(n *core.Node) sdk.Host { return n }, "node by node": func(n *core.Node) sdk.Host { return mute{n} },
	} {
		natstest.Subtest(t, name, func(t *testing.T) { filteredGap(t, wrap) })
	}
}

func filteredGap(t *testing.T, wrap func(*core.Node) sdk.Host) {
	node, ns := openNode(t, feed.Limits{Bytes: 20_000, Age: time.Hour}), startServer(t, nil)
	w, conn, settings := openWriter(t, node), connect(t, ns.ClientURL()), map[string]any{"url": ns.ClientURL(), "elect": false}
	for _, path := range []string{"/app", "/app/earlier", "/app/goes", "/stays"} {
		w.create(path, "")
	}
	w.do(sdk.Op{Kind: sdk.OpDelete, Path: "/app/earlier"})
	w.do(sdk.Op{Kind: sdk.OpCreate, Path: "/private", ACL: nobody})
	a := start(t, wrap(node), grants, settings)
	before := uint64(len(stream(t, ns.ClientURL(), 6)))
	a.stop()
	quiet := newConsumer(t, conn, before+1, "grove.*.old.>", "grove.*.last") // the stream has no message about /old
	w.do(sdk.Op{Kind: sdk.OpDelete, Path: "/app/goes"})
	w.do(sdk.Op{Kind: sdk.OpDelete, Path: "/app"})
	for range 10 {
		w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/stays", Data: make([]byte, 5000)})
	}
	a = start(t, wrap(node), grants, settings)
	defer a.stop()
	await(t, "adapter publishes", a.publishes)
	w.create("/last", "")
	subjects := func(consumer jetstream.Consumer) (list []string) {
		for _, msg := range readUntil(t, consumer, "/last") {
			list = append(list, msg.Subject()+" "+msg.Headers().Get("Grove-Snapshot"))
		}
		return list[:len(list)-1]
	}
	if got, want := subjects(quiet), []string{"grove.gap.last follows", "grove.gap.old.%gap follows"}; !slices.Equal(got, want) {
		t.Errorf("the consumer got %q, want %q", got, want)
	}
	got := subjects(newConsumer(t, conn, before+1, "grove.deleted.>", "grove.snapshot", "grove.created.last"))
	if want := []string{"grove.deleted.app.goes gone", "grove.deleted.app gone", "grove.snapshot end"}; !slices.Equal(got, want) {
		t.Errorf("a later subscriber got %q, want %q", got, want)
	}
}

func TestSnapshotAfterGap(t *testing.T) {
	natstest.Subtest(t, "shown by the core", func(t *testing.T) {
		node, w, want := grown(t)
		want["/closed"] = "" // like the feed, it is for who may see everything
		snapshotAfterGap(t, node, w, want)
	})
	natstest.Subtest(t, "read", func(t *testing.T) {
		node, w, want := grown(t)
		snapshotAfterGap(t, mute{node}, w, want)
	})
}

// An adapter that finds a snapshot without an end takes it again.
func TestSnapshotIsFinishedByTheNext(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, _, want := grown(t)
		ns := startServer(t, nil)
		js := jetStream(t, connect(t, ns.ClientURL()))
		if _, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "GROVE", Subjects: []string{"grove.>"}}); err != nil {
			t.Fatal(err)
		}
		status, err := node.Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		left := client.NewMsg("grove.snapshot.open")
		for key, value := range map[string]string{
			"Grove-Zxid": fmt.Sprint(status.Floor), "Grove-Idx": "0", "Grove-Txn-Size": "1", "Grove-Kind": "snapshot", "Grove-Snapshot": "true",
		} {
			left.Header.Set(key, value)
		}
		left.Header.Set("Grove-Seal", nats.Signature("GROVE", 1, left.Header))
		if _, err := js.PublishMsg(t.Context(), left); err != nil {
			t.Fatal(err)
		}
		a := start(t, mute{node}, grants, map[string]any{"url": ns.ClientURL(), "elect": false})
		var got map[string]string
		var counts map[string]int
		await(t, "subscriber knows all", func() bool {
			got, counts = replay(stream(t, ns.ClientURL(), 1))
			return counts["snapshotend"] > 0 && counts["deleted"] > 0 && got["/open/n9"] == ""
		})
		a.stop()
		check(t, got, want)
		if counts["gap"]+counts["gapfollows"] != 0 {
			t.Errorf("messages %v", counts)
		}
	})
}

func snapshotAfterGap(t *testing.T, node sdk.Host, w writer, want map[string]string) {
	t.Helper()
	ns := startServer(t, nil)
	a := start(t, node, grants, map[string]any{"url": ns.ClientURL()})
	await(t, "adapter publishes", a.publishes)
	w.create("/open/last", "l")
	want["/open/last"] = "l"
	var got map[string]string
	var counts map[string]int
	await(t, "last change is stored", func() bool {
		got, counts = replay(stream(t, ns.ClientURL(), 1))
		return got["/open/last"] == "l"
	})
	check(t, got, want)
	if counts["gapfollows"] != 1 || counts["snapshotend"] != 1 || counts["snapshottrue"] < len(want)-1 {
		t.Errorf("messages %v", counts)
	}
	a.stop()
}
