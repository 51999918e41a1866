package nats_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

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
		o.write("/blue", "")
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
