package nats_test

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

var (
	anyone = []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Anyone}}
	nobody = []sdk.ACL{{Perms: sdk.PermAll &^ sdk.PermRead, Identity: sdk.Anyone}, {Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "sasl", ID: "ann"}}}
)

// closedHost is a server that lets in nobody without a login.
type closedHost struct{ sdk.Host }

func (c closedHost) Status(ctx context.Context) (sdk.Status, error) {
	status, err := c.Host.Status(ctx)
	status.LoginRequired = true
	return status, err
}

// secrets are messages of the stream that hold data which a client without a login cannot read from the tree, or that do not
// say that it was left out.
func secrets(list []jetstream.Msg) (wrong []string) {
	for _, m := range list {
		withheld := m.Headers().Get("Grove-Withheld") == "true" || strings.Contains(string(m.Data()), `"data_withheld":true`)
		kind, private := m.Headers().Get("Grove-Kind"), strings.Contains(m.Headers().Get("Grove-Path"), "private")
		if bytes.Contains(m.Data(), []byte("secret")) || (kind == "created" || kind == "changed") && withheld != private {
			wrong = append(wrong, fmt.Sprintf("%s %v %q", m.Subject(), m.Headers(), m.Data()))
		}
	}
	return wrong
}

// NATS clients get the data that everybody may read from the tree, and of other nodes only what happened to them.
func TestPrivateDataIsWithheld(t *testing.T) {
	for _, body := range []string{"raw", "json", "cloudevents", "cloudevents-binary"} {
		natstest.Subtest(t, body, func(t *testing.T) {
			node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
			w := openWriter(t, node)
			w.do(sdk.Op{Kind: sdk.OpCreate, Path: "/private", Data: []byte("secret"), ACL: nobody})
			w.create("/open", "shown")
			w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/private", Data: []byte("secret 2")})
			a := start(t, node, grants, map[string]any{"url": ns.ClientURL(), "body": body})
			list := stream(t, ns.ClientURL(), 3)
			if wrong := secrets(list); len(wrong) > 0 || !bytes.Contains(list[1].Data(), []byte("shown")) {
				t.Errorf("the stream shows %s; and of the open node %q", wrong, list[1].Data())
			}
			a.stop()

			all := startServer(t, nil)
			start(t, node, grants, map[string]any{"url": all.ClientURL(), "body": body, "data": "all"})
			if list := stream(t, all.ClientURL(), 3); !bytes.Contains(list[2].Data(), []byte("secret 2")) {
				t.Errorf("with all data the stream shows %q", list[2].Data())
			}
		})
	}
}

// The snapshot after a gap shows no more than the messages do.
func TestPrivateDataIsWithheldFromSnapshots(t *testing.T) {
	for name, words := range map[string][]string{"of the core": grants, "read node by node": {"feed:/open/**", "read"}} {
		natstest.Subtest(t, name, func(t *testing.T) {
			node, ns := openNode(t, feed.Limits{Bytes: 1}), startServer(t, nil)
			w := openWriter(t, node)
			w.do(sdk.Op{Kind: sdk.OpCreate, Path: "/private", Data: []byte("secret"), ACL: nobody})
			w.create("/open", "shown")
			w.create("/later", "")
			start(t, node, words, map[string]any{"url": ns.ClientURL(), "elect": false})
			list := stream(t, ns.ClientURL(), 4)
			if wrong := secrets(list); len(wrong) > 0 {
				t.Errorf("the stream shows %s", wrong)
			}
		})
	}
}

// The bucket has a key for a node as long as everybody may read the node.
func TestBucketFollowsACLs(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		w := openWriter(t, node)
		w.create("/a", "shown")
		w.do(sdk.Op{Kind: sdk.OpCreate, Path: "/b", Data: []byte("secret"), ACL: nobody})
		settings := map[string]any{"url": ns.ClientURL(), "kv": "tree", "elect": false}
		a := start(t, node, grants, settings)
		shows(t, ns.ClientURL(), map[string]string{"a": "shown", "zookeeper": "", "zookeeper.config": configOf(t, w), "zookeeper.quota": ""})
		acl := func(path string, acl []sdk.ACL) { w.do(sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: acl}) }
		acl("/a", nobody)
		w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/a", Data: []byte("secret")})
		acl("/b", anyone)
		want := map[string]string{"b": "secret", "zookeeper": "", "zookeeper.config": configOf(t, w), "zookeeper.quota": ""}
		shows(t, ns.ClientURL(), want)
		a.stop()
		acl("/b", nobody) // while nobody mirrors
		acl("/a", anyone)
		a = start(t, node, grants, settings)
		delete(want, "b")
		want["a"] = "secret"
		shows(t, ns.ClientURL(), want)
		a.stop()
		start(t, closedHost{node}, grants, settings)
		shows(t, ns.ClientURL(), map[string]string{})
	})
}

func configOf(t *testing.T, w writer) string {
	t.Helper()
	return string(w.do(sdk.Op{Kind: sdk.OpGetData, Path: "/zookeeper/config"}).Result.Data)
}

// A server that lets in nobody without a login shows no data to NATS clients, whatever the ACLs say.
func TestNothingIsPublicWhereLoginsAreRequired(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		w := openWriter(t, node)
		w.create("/open", "secret")
		settings := map[string]any{"url": ns.ClientURL(), "requests": true}
		a := start(t, closedHost{node}, grants, settings)
		if m := stream(t, ns.ClientURL(), 1)[0]; len(m.Data()) > 0 || m.Headers().Get("Grove-Withheld") != "true" {
			t.Errorf("the stream shows %v %q", m.Headers(), m.Data())
		}
		conn := connect(t, ns.ClientURL())
		for _, what := range []string{"get", "list"} {
			if reply, code := ask(t, conn, "grove-service."+what, `{"path":"/open"}`); code != fmt.Sprint(int(sdk.CodeAuthRequired)) {
				t.Errorf("%s: code %q, %v", what, code, reply)
			}
		}
		if reply, code := ask(t, conn, "grove-service.multi", `{"ops":[{"op":"check","path":"/open"}]}`); code != fmt.Sprint(int(sdk.CodeAuthRequired)) {
			t.Errorf("check: code %q, %v", code, reply)
		}
		a.stop()
		await(t, "no request is lost at the adapter that has stopped", func() bool { return !ns.GlobalAccount().SubscriptionInterest("grove-service.get") })
		settings["data"] = "all"
		start(t, closedHost{node}, grants, settings)
		await(t, "requests are answered", func() bool {
			_, code := ask(t, conn, "grove-service.get", `{"path":"/open"}`)
			return code == ""
		})
	})
}

// holds waits until the stream has just these messages, each as its subject without the prefix, and its data.
func holds(t *testing.T, url string, want ...string) {
	t.Helper()
	js := jetStream(t, connect(t, url))
	var got []string
	defer func() {
		if t.Failed() {
			t.Logf("the stream has %q, want %q", got, want)
		}
	}()
	await(t, "the stream has the messages", func() bool {
		s, err := askForStream(t, js)
		got = nil
		for msg := new(jetstream.RawStreamMsg); err == nil; {
			if msg, err = s.GetMsg(t.Context(), msg.Sequence+1, jetstream.WithGetMsgSubject(">")); err == nil && !strings.Contains(msg.Subject, "zookeeper") {
				got = append(got, strings.TrimSpace(fmt.Sprintf("%s %s", strings.TrimPrefix(msg.Subject, "grove."), msg.Data)))
			}
		}
		return slices.Equal(got, want)
	})
}

// Purged messages stay away after a restart, the changes after them are published, and a stream that is lost is filled
// again.
func TestPurgedMessagesStayAway(t *testing.T) {
	all := []string{"created.a 1", "created.secret 2", "changed.secret 3", "created.later 4"}
	for name, test := range map[string]struct {
		subject string // to purge; empty to delete the stream
		want    []string
	}{
		"the end":    {"grove.*.secret", []string{"created.a 1", "gap", "created.later 4"}},
		"everything": {"grove.>", []string{"gap", "created.later 4"}},
		"the start":  {"grove.*.a", all[1:]},
		"lost":       {"", all},
	} {
		natstest.Subtest(t, name, func(t *testing.T) {
			node, url := openNode(t, feed.Limits{}), startServer(t, nil).ClientURL()
			w := openWriter(t, node)
			w.create("/a", "1")
			w.create("/secret", "2")
			w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/secret", Data: []byte("3")})
			a := start(t, node, grants, map[string]any{"url": url})
			holds(t, url, all[:3]...)
			a.stop()
			request, body := "$JS.API.STREAM.PURGE.GROVE", fmt.Sprintf(`{"filter":%q}`, test.subject)
			if test.subject == "" {
				request, body = "$JS.API.STREAM.DELETE.GROVE", ""
			}
			if reply, _ := ask(t, connect(t, url), request, body); reply["success"] != true {
				t.Fatal(reply)
			}
			w.create("/later", "4")
			defer start(t, node, grants, map[string]any{"url": url}).stop()
			holds(t, url, test.want...)
		})
	}
}

// loseMessages leaves a stream as a power cut can: its index names messages that its file lacks, from the first with
// subject.
func loseMessages(t *testing.T, dir, subject string) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(dir, "jetstream/*/streams/GROVE/msgs/1.blk"))
	if len(files) != 1 {
		t.Fatalf("files of messages: %v", files)
	}
	data, err := os.ReadFile(files[0])
	if err == nil {
		const recordHeader = 22
		err = os.Truncate(files[0], int64(bytes.Index(data, []byte(subject))-recordHeader))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Lost messages are published again, although the stream looks as if they had been purged. On the operator's own server they
// may have been, so only the present data returns.
func TestMessagesBehindTheIndexArePublishedAgain(t *testing.T) {
	write := func(t *testing.T) (sdk.Host, []string) {
		node := openNode(t, feed.Limits{})
		w := openWriter(t, node)
		w.create("/a", "1")
		w.create("/b", "2")
		w.create("/c", "3")
		w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/b", Data: []byte("4")})
		return node, []string{"created.a 1", "created.b 2", "created.c 3", "changed.b 4"}
	}
	natstest.Subtest(t, "embedded", func(t *testing.T) {
		node, all := write(t)
		dir := t.TempDir()
		a, url := embeddedAdapter(t, node, map[string]any{"store_dir": dir})
		holds(t, url, all...)
		a.stop()
		loseMessages(t, dir, "grove.created.b")
		a, url = embeddedAdapter(t, node, map[string]any{"store_dir": dir})
		defer a.stop()
		holds(t, url, all...)
	})
	natstest.Subtest(t, "own", func(t *testing.T) {
		node, all := write(t)
		dir := t.TempDir()
		ns := startServer(t, func(o *server.Options) { o.StoreDir = dir })
		a := start(t, node, grants, map[string]any{"url": ns.ClientURL(), "data": "all"})
		holds(t, ns.ClientURL(), all...)
		a.stop()
		ns.Shutdown()
		ns.WaitForShutdown()
		loseMessages(t, dir, "grove.created.b")
		url := startServer(t, func(o *server.Options) { o.StoreDir = dir }).ClientURL()
		defer start(t, node, grants, map[string]any{"url": url, "data": "all"}).stop()
		holds(t, url, "created.a 1", "created.b", "created.c 3", "changed.b 4")
	})
}

// When a node becomes private, its values leave the embedded stream. The messages without data, and other nodes, stay.
func TestOldValuesOfPrivateNodesAreErased(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node := openNode(t, feed.Limits{})
		w := openWriter(t, node)
		settings := map[string]any{"store_dir": t.TempDir()}
		a, url := embeddedAdapter(t, node, settings)
		set := func(path, data string) { w.do(sdk.Op{Kind: sdk.OpSetData, Path: path, Data: []byte(data)}) }
		acl := func(path string, acl []sdk.ACL) { w.do(sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: acl}) }
		w.create("/a", "secret")
		w.create("/a/child", "shown")
		w.create("/b", "secret")
		set("/a", "secret")
		// A publisher that is late would withhold the values, and leave nothing to erase.
		holds(t, url, "created.a secret", "created.a.child shown", "created.b secret", "changed.a secret")
		acl("/a", nobody)
		set("/a", "withheld")
		acl("/a", nobody)
		acl("/a", anyone)
		set("/a", "public")
		rest := []string{"acl.a", "changed.a", "acl.a", "acl.a", "changed.a public"}
		holds(t, url, slices.Concat([]string{"created.a.child shown", "created.b secret"}, rest)...)
		a.stop()
		acl("/b", nobody)
		a, url = embeddedAdapter(t, node, settings)
		defer a.stop()
		holds(t, url, slices.Concat([]string{"created.a.child shown"}, rest, []string{"acl.b"})...)
	})
}

// Snapshot messages go too, and also if the change log has lost the change of the ACL.
func TestOldValuesAreErasedAfterAGap(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node := openNode(t, feed.Limits{Bytes: 1})
		w := openWriter(t, node)
		w.create("/a", "secret")
		w.create("/b", "")
		w.create("/c", "")
		settings := map[string]any{"store_dir": t.TempDir(), "paths": []string{"/a"}}
		a, url := embeddedAdapter(t, node, settings)
		holds(t, url, "gap", "snapshot.a secret", "snapshot")
		a.stop()
		w.do(sdk.Op{Kind: sdk.OpSetACL, Path: "/a", ACL: nobody})
		w.create("/d", "")
		w.create("/e", "")
		a, url = embeddedAdapter(t, node, settings)
		defer a.stop()
		holds(t, url, "gap", "snapshot", "gap", "snapshot.a", "snapshot")
	})
}

// storedSubjects returns the subjects that the stream's information lists.
func storedSubjects(t *testing.T, js jetstream.JetStream) []string {
	t.Helper()
	s, err := js.Stream(t.Context(), "GROVE")
	if err != nil {
		t.Fatal(err)
	}
	info, err := s.Info(t.Context(), jetstream.WithSubjectFilter(">"))
	if err != nil {
		t.Fatal(err)
	}
	return slices.Sorted(maps.Keys(info.State.Subjects))
}

// showsNodes waits until the bucket has these values, besides those of ZooKeeper's own nodes.
func showsNodes(t *testing.T, url string, want map[string]string) {
	t.Helper()
	await(t, fmt.Sprint("the bucket has ", want), func() bool {
		got := values(t, url, "tree")
		maps.DeleteFunc(got, func(key, _ string) bool { return strings.HasPrefix(key, "zookeeper") })
		return maps.Equal(got, want)
	})
}

func create(path, data string) sdk.Op {
	return sdk.Op{Kind: sdk.OpCreate, Path: path, Data: []byte(data), ACL: sdk.OpenACL()}
}

// Neither a client without a login nor another team finds a name or a value of a space, whatever nats.data says.
func TestNothingSharedShowsASpace(t *testing.T) {
	for _, data := range []string{"public", "all"} {
		natstest.Subtest(t, data, func(t *testing.T) {
			o := openTeams(t, map[string]any{"data": data, "kv": "tree", "requests": true, "details": true})
			live := subscribe(t, o.connect(""), "grove.>")
			o.write("/red/plan", "secret")
			o.super.do(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{create("/red/more", "secret"), create("/open", "shown")}})
			if msg := heard(t, live); msg.Subject != "grove.created.open" || msg.Header.Get("Grove-Txn-Size") != "1" {
				t.Errorf("a subscriber hears %s %v", msg.Subject, msg.Header)
			}
			stream(t, o.url, 1)
			showsNodes(t, o.url, map[string]string{"open": "shown"})
			for _, login := range []string{"", "ben"} {
				conn := o.connect(login)
				if got := storedSubjects(t, jetStream(t, conn)); !slices.Equal(got, []string{"grove.created.open"}) {
					t.Errorf("%q: the stream has %q", login, got)
				}
				for _, path := range []string{"/", "/red"} {
					if got := fmt.Sprint(askPage(t, conn, snapshotSubject, `{"path":"`+path+`"}`).Nodes); strings.Contains(got, "/red") {
						t.Errorf("%q: the snapshot of %s has %s", login, path, got)
					}
				}
				for _, request := range []string{"get", "list"} {
					if reply, code := ask(t, conn, "grove-service."+request, `{"path":"/red"}`); code != "-102" {
						t.Errorf("%q: %s gives %v", login, request, reply)
					}
				}
			}
		})
	}
}

// The stream and the bucket lose what they have of a subtree that becomes a space, and the publisher continues after a
// restart.
func TestNewSpaceLeavesTheStreamAndTheBucket(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o, settings := openWithoutTeams(t, feed.Limits{}), map[string]any{"store_dir": t.TempDir(), "kv": "tree", "data": "all"}
		o.serve(settings)
		long := "/red/" + strings.Repeat("long", 600)
		for _, path := range []string{"/redder", "/red", long, "/red/plan"} {
			o.write(path, "x")
		}
		stream(t, o.url, 4)
		showsNodes(t, o.url, map[string]string{"redder": "x", "red": "x", "red.plan": "x"})
		o.do(access.Request{Do: access.AddSpace, Name: "red", Path: "/red"})
		js := jetStream(t, o.connect(""))
		await(t, "the stream is purged", func() bool { return slices.Equal(storedSubjects(t, js), []string{"grove.created.redder"}) })
		showsNodes(t, o.url, map[string]string{"redder": "x"})

		o.adapter.stop()
		o.write("/red/later", "secret")
		o.do(access.Request{Do: access.RemoveSpace, Name: "red", Force: true})
		o.write("/last", "x")
		o.serve(settings)
		stream(t, o.url, 2)
		if got := storedSubjects(t, jetStream(t, o.connect(""))); !slices.Equal(got, []string{"grove.created.last", "grove.created.redder"}) {
			t.Errorf("the stream has %q", got)
		}
	})
}

// catchingUp is a member that starts with old spaces, and does not serve until it has the present ones. It is slow to tell
// those who wait for a change.
type catchingUp struct {
	*core.Node
	old      sdk.Rights
	begin    func() // is called at each question about the spaces
	caughtUp *atomic.Bool
}

func (c catchingUp) Status(ctx context.Context) (sdk.Status, error) {
	status, err := c.Node.Status(ctx)
	status.Serving = status.Serving && c.caughtUp.Load()
	return status, err
}

func (c catchingUp) AwaitRights(ctx context.Context, who []sdk.Identity, known uint64) (sdk.Rights, error) {
	if known != 0 {
		<-ctx.Done()
		return sdk.Rights{}, ctx.Err()
	}
	if c.begin(); !c.caughtUp.Load() {
		return c.old, nil
	}
	return c.Node.AwaitRights(ctx, who, known)
}

// A member that starts with a space which is already removed keeps the messages from after the removal.
func TestRemovedSpaceIsNotPurgedAtAStart(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o, settings := openWithoutTeams(t, feed.Limits{}), map[string]any{"store_dir": t.TempDir()}
		o.serve(settings)
		o.write("/red", "")
		stream(t, o.url, 1)
		o.write("/blue", "kept")
		stream(t, o.url, 2)
		o.adapter.stop()
		o.do(access.Request{Do: access.AddSpace, Name: "blue", Path: "/blue"})
		o.do(access.Request{Do: access.AddSpace, Name: "red", Path: "/red"})
		old, err := o.node.AwaitRights(t.Context(), nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		o.do(access.Request{Do: access.RemoveSpace, Name: "blue", Force: true})
		o.write("/blue/later", "valid")

		caughtUp := new(atomic.Bool)
		begin := sync.OnceFunc(func() { time.AfterFunc(2*time.Second, func() { caughtUp.Store(true) }) })
		_, url := embeddedAdapter(t, catchingUp{o.node, old, begin, caughtUp}, settings)
		js := jetStream(t, connect(t, url))
		await(t, "the lasting space is purged", func() bool {
			return caughtUp.Load() && !slices.Contains(storedSubjects(t, js), "grove.created.red")
		})
		await(t, "the stream has both nodes of the removed space", func() bool {
			return slices.Equal(storedSubjects(t, js), []string{"grove.created.blue", "grove.created.blue.later"})
		})
	})
}

// On an external NATS server, the snapshot after a gap has no space either.
func TestSnapshotAfterGapHasNoSpace(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o, ns := openWithoutTeams(t, feed.Limits{Bytes: 1}), startServer(t, nil)
		o.addTeam("ann", "red")
		for i := range 40 {
			o.write(fmt.Sprint("/red/", i), "secret")
		}
		o.write("/open", "shown")
		start(t, o.node, grants, map[string]any{"url": ns.ClientURL(), "data": "all"})
		conn := connect(t, ns.ClientURL())
		stream(t, ns.ClientURL(), 1)
		await(t, "the snapshot ends", func() bool { return slices.Contains(storedSubjects(t, jetStream(t, conn)), "grove.snapshot") })
		got := storedSubjects(t, jetStream(t, conn))
		if !slices.Contains(got, "grove.snapshot.open") || strings.Contains(fmt.Sprint(got), ".red") {
			t.Errorf("the stream has %q", got)
		}
	})
}

// The stream ends inside a transaction, of which a new space then takes a part. The publisher publishes a gap and continues.
func TestNewSpaceCutsTheLastTransaction(t *testing.T) {
	for name, ops := range map[string][]sdk.Op{
		"a part": {create("/a", ""), create("/red/a", "")}, "all": {create("/red/a", ""), create("/red/b", "")},
	} {
		natstest.Subtest(t, name, func(t *testing.T) {
			o, first, second := openWithoutTeams(t, feed.Limits{}), startServer(t, nil), startServer(t, nil)
			o.write("/red", "")
			o.super.do(sdk.Op{Kind: sdk.OpMulti, Ops: ops})
			a := start(t, o.node, grants, map[string]any{"url": first.ClientURL()})
			list := stream(t, first.ClientURL(), 3)
			a.stop()
			js := jetStream(t, connect(t, second.ClientURL()))
			if _, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "GROVE", Subjects: []string{"grove.>"}}); err != nil {
				t.Fatal(err)
			}
			for _, m := range list[:2] {
				copyMessage(t, js, m)
			}
			o.do(access.Request{Do: access.AddSpace, Name: "red", Path: "/red"})
			o.write("/last", "")
			start(t, o.node, grants, map[string]any{"url": second.ClientURL()})
			list = stream(t, second.ClientURL(), 4)
			if list[2].Subject() != "grove.gap" || list[3].Subject() != "grove.created.last" {
				t.Errorf("the stream continues with %s and %s", list[2].Subject(), list[3].Subject())
			}
		})
	}
}

// copyMessage stores a message of another stream under the same sequence number, where its signature is valid too.
func copyMessage(t *testing.T, js jetstream.JetStream, m jetstream.Msg) {
	t.Helper()
	msg := &client.Msg{Subject: m.Subject(), Data: m.Data(), Header: client.Header{"Nats-Msg-Id": m.Headers()["Nats-Msg-Id"]}}
	for key, values := range m.Headers() {
		if strings.HasPrefix(key, "Grove-") {
			msg.Header[key] = values
		}
	}
	if _, err := js.PublishMsg(t.Context(), msg); err != nil {
		t.Fatal(err)
	}
}
