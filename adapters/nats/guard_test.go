package nats_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	client "github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

var grantsWithIdentity = append(slices.Clip(grants), "as:frontend:nats")

// try returns the code with which the server answers an operation.
func (w writer) try(op sdk.Op) sdk.Code {
	w.t.Helper()
	op.Version = sdk.AnyVersion
	if op.ACL == nil {
		op.ACL = sdk.OpenACL()
	}
	if err := w.Submit(w.t.Context(), 1, &op); err != nil {
		w.t.Fatal(err)
	}
	var reply [1]sdk.Message
	if _, err := w.Next(w.t.Context(), reply[:]); err != nil {
		w.t.Fatal(err)
	}
	return reply[0].Code
}

// lockedOut checks that a client can change nothing on the way to the owner's node.
func lockedOut(t *testing.T, w writer, owner string) {
	t.Helper()
	for path := owner; path != sdk.GroveRoot; path, _ = sdk.SplitPath(path) {
		for _, op := range []sdk.Op{
			{Kind: sdk.OpCreate, Path: path + "/x"}, {Kind: sdk.OpSetData, Path: path}, {Kind: sdk.OpSetACL, Path: path}, {Kind: sdk.OpDelete, Path: owner},
		} {
			if code := w.try(op); code != sdk.CodeNoAuth {
				t.Errorf("%v %s: %v", op.Kind, op.Path, code)
			}
		}
	}
}

// The publishers elect one although the root was closed first, and no client can change their nodes or name their identity.
func TestElectionBelowAClosedRoot(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		w := openWriter(t, node)
		forged := []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: sdk.SchemeFrontend, ID: "nats"}}}
		if code := w.try(sdk.Op{Kind: sdk.OpCreate, Path: "/forged", ACL: forged}); code != sdk.CodeInvalidACL {
			t.Errorf("an ACL with the identity: %v", code)
		}
		w.do(sdk.Op{Kind: sdk.OpSetACL, Path: "/", ACL: []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone}}})
		first := start(t, node, grantsWithIdentity, map[string]any{"url": ns.ClientURL()})
		await(t, "first publishes", first.publishes)
		second := start(t, node, grantsWithIdentity, map[string]any{"url": ns.ClientURL()})
		await(t, "second stands by", second.standsBy)
		lockedOut(t, w, ownerNode(t, w))
		for _, op := range []sdk.Op{
			{Kind: sdk.OpCreate, Path: "/grove/validators"}, {Kind: sdk.OpCreate, Path: "/zookeeper/x"}, {Kind: sdk.OpSetACL, Path: "/zookeeper"},
		} {
			if code := w.try(op); code != sdk.CodeNoAuth {
				t.Errorf("%v %s: %v", op.Kind, op.Path, code)
			}
		}
		first.stop()
		await(t, "second publishes", second.publishes)
		second.stop()
	})
}

// upgrading is a server that withholds the adapter's identity until done is set, as one of release 0.4.0 can.
type upgrading struct {
	*core.Node
	done atomic.Bool
}

func (u *upgrading) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	if !u.done.Load() && slices.Contains(login.Identities, sdk.Identity{Scheme: sdk.SchemeFrontend, ID: "nats"}) {
		return nil, sdk.CodeNoAuth
	}
	return u.Node.Open(ctx, login)
}

// The nodes stay open during an upgrade. Then the publisher closes them, and removes the lock that a client has taken.
func TestOpenNodesAreClosedAfterTheUpgrade(t *testing.T) {
	for name, mode := range map[string]sdk.CreateMode{"ephemeral": sdk.ModeEphemeral, "persistent": sdk.ModePersistent} {
		natstest.Subtest(t, name, func(t *testing.T) {
			host, ns := &upgrading{Node: openNode(t, feed.Limits{})}, startServer(t, nil)
			w, settings := openWriter(t, host.Node), map[string]any{"url": ns.ClientURL()}
			a := start(t, host, grantsWithIdentity, settings)
			await(t, "it publishes", a.publishes)
			owner := ownerNode(t, w)
			a.stop()
			w.do(sdk.Op{Kind: sdk.OpCreate, Path: owner, Data: []byte("n1"), Mode: mode})
			a = start(t, host, grantsWithIdentity, settings)
			defer a.stop()
			await(t, "it has found the node", func() bool { _, err := a.Ready(); return err == nil })
			host.done.Store(true)
			await(t, "it holds a closed lock", func() bool {
				return w.try(sdk.Op{Kind: sdk.OpSetData, Path: owner}) == sdk.CodeNoAuth && a.publishes()
			})
			lockedOut(t, w, owner)
		})
	}
}

// A client of the embedded server cannot manage the stream or its servers, and cannot use the publisher's inboxes.
func TestClientsCannotDisturbThePublisher(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node := openNode(t, feed.Limits{})
		a, url := embeddedAdapter(t, node, map[string]any{"store_dir": t.TempDir()})
		defer a.stop()
		conn := connect(t, url, client.ErrorHandler(func(*client.Conn, *client.Subscription, error) {}))
		all, err := conn.SubscribeSync(">")
		if err != nil || conn.FlushTimeout(patience) != nil {
			t.Fatal(err)
		}
		w := openWriter(t, node)
		w.create("/a", "")
		change := heard(t, all)
		for change.Subject != "grove.created.a" {
			change = heard(t, all)
		}
		stream(t, url, 1)
		for _, subject := range []string{
			change.Reply, "$JS.API.STREAM.LEADER.STEPDOWN.GROVE", "$JS.API.STREAM.PEER.REMOVE.GROVE", "$JS.API.STREAM.PEER.EVACUATE.GROVE",
			"$JS.API.STREAM.SNAPSHOT.GROVE", "$JS.API.STREAM.CANCEL_MOVE.GROVE", "$JS.API.META.LEADER.STEPDOWN", "$JS.API.SERVER.REMOVE",
			"$JS.API.ACCOUNT.PURGE.$G", "$JS.EVENT.ADVISORY.STREAM.DELETED.GROVE",
		} {
			if err := refused(t, url, &client.Msg{Subject: subject}); !errors.Is(err, client.ErrPermissionViolation) {
				t.Errorf("%s: %v", subject, err)
			}
		}
		w.create("/b", "")
		for msg := change; msg.Subject != "grove.created.b"; msg = heard(t, all) {
			if msg.Subject == change.Reply {
				t.Errorf("a client has received the publisher's answer %s", msg.Data)
			}
		}
		for _, subject := range []string{change.Reply, "$JS.API.DIRECT.GET.KV_tree"} {
			if _, err := conn.QueueSubscribeSync(subject, "_sys_"); err != nil || conn.FlushTimeout(patience) != nil {
				t.Fatal(err)
			}
			if err := conn.LastError(); !errors.Is(err, client.ErrPermissionViolation) || !strings.Contains(err.Error(), subject) {
				t.Errorf("subscription to %s: %v", subject, err)
			}
		}
	})
}

// What a client makes JetStream write to the bucket is replaced with the state of the tree, also across a restart.
func TestBucketIsRepaired(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node := openNode(t, feed.Limits{})
		w := openWriter(t, node)
		want := map[string]string{"a": "1", "b": "2", "c/2Ed": "3"}
		w.create("/app", "")
		w.create("/app/a", "1")
		w.create("/app/b", "2")
		w.create("/app/c.d", "3")
		settings := map[string]any{"store_dir": t.TempDir(), "kv": "tree", "kv_path": "/app"}
		a, url := embeddedAdapter(t, node, settings)
		spoil := func() {
			shows(t, url, want)
			conn := connect(t, url)
			written, err := conn.SubscribeSync("$KV.tree.>")
			if err != nil {
				t.Fatal(err)
			}
			for _, request := range []struct{ subject, key string }{
				{"$JS.API.INFO", "c/2Ed"}, {"$JS.API.INFO", "new"}, {"$JS.API.DIRECT.GET.KV_tree.$KV.tree.a", "copy"},
			} {
				reply := "$KV.tree." + request.key
				if err := conn.PublishRequest(request.subject, reply, nil); err != nil {
					t.Fatal(err)
				}
				for heard(t, written).Subject != reply { // the others are repairs
				}
			}
			if err := conn.PublishRequest("$JS.API.INFO", "$KV.tree.*", nil); err != nil { // must cost no key
				t.Fatal(err)
			}
		}
		for round := range 2 {
			spoil()
			if round == 1 {
				a.stop()
				a, url = embeddedAdapter(t, node, settings)
			}
			want["b"] = fmt.Sprint("round ", round)
			w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/app/b", Data: []byte(want["b"])})
			shows(t, url, want)
		}
		a.stop()
	})
}
