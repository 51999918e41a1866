package nats_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	client "github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

// Of two copies one publishes, and when it ends the other. Plain NATS has no fence: whatever two copies published would
// be heard twice.
func TestOneCopyPublishes(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, func(o *server.Options) { o.JetStream = false })
		settings := map[string]any{"url": ns.ClientURL(), "jetstream": false}
		conn := connect(t, ns.ClientURL())
		sub, err := conn.SubscribeSync("grove.created.>")
		if err != nil || conn.FlushTimeout(patience) != nil {
			t.Fatal(err)
		}
		first := start(t, node, grants, settings)
		await(t, "first publishes", first.publishes)
		second := start(t, node, grants, settings)
		await(t, "second stands by", second.standsBy)
		w := openWriter(t, node)
		say := func(round int) {
			t.Helper()
			for i := range 50 {
				w.create(fmt.Sprintf("/r%d-%d", round, i), "x")
			}
			for i := range 50 {
				if msg, want := heard(t, sub), fmt.Sprintf("grove.created.r%d-%d", round, i); msg.Subject != want {
					t.Fatalf("heard %s, want %s", msg.Subject, want)
				}
			}
		}
		say(1)
		first.stop()
		await(t, "second publishes", second.publishes)
		say(2)
		w.do(sdk.Op{Kind: sdk.OpDelete, Path: ownerNode(t, w)}) // somebody deposes it: it comes back
		await(t, "second publishes again", func() bool {
			w.create("/probe", "")
			w.do(sdk.Op{Kind: sdk.OpDelete, Path: "/probe"})
			_, err := sub.NextMsg(100 * time.Millisecond)
			return err == nil
		})
		second.stop()
	})
}

// Without the grant nobody is elected, and the stream has each change once all the same.
func TestCopiesWithoutGrant(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		for range 2 {
			defer start(t, node, []string{"feed"}, map[string]any{"url": ns.ClientURL()}).stop()
		}
		w := openWriter(t, node)
		for i := range 100 {
			w.create(fmt.Sprint("/n", i), "")
		}
		list := stream(t, ns.ClientURL(), 100)
		for i, msg := range list {
			if want := fmt.Sprint("grove.created.n", i); msg.Subject() != want || len(list) != 100 {
				t.Fatalf("message %d of %d is %s, want %s", i, len(list), msg.Subject(), want)
			}
		}
	})
}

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

// hanging is a host whose feeds deliver nothing while it hangs.
type hanging struct {
	sdk.Host
	resume atomic.Pointer[chan struct{}] // nil unless it hangs
}

func (h *hanging) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	feed, err := h.Host.Follow(ctx, want)
	return hangingFeed{feed, h}, err
}

type hangingFeed struct {
	sdk.Feed
	host *hanging
}

func (f hangingFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	n, err := f.Feed.Next(ctx, dst)
	if resume := f.host.resume.Load(); resume != nil {
		select {
		case <-*resume:
		case <-ctx.Done():
		}
	}
	return n, err
}

// The publisher keeps its role and hangs. The member that stands by says so, but only when a change passes the filter.
func TestStandbyNoticesThatNothingIsPublished(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		nats.SetHealthTimeout(t, 250*time.Millisecond)
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		host, w, conn := &hanging{Host: node}, openWriter(t, node), connect(t, ns.ClientURL())
		first := start(t, host, grants, map[string]any{"url": ns.ClientURL(), "paths": []string{"/app"}})
		defer first.stop()
		await(t, "the first publishes", first.publishes)
		second := start(t, node, grants, map[string]any{"url": ns.ClientURL(), "paths": []string{"/app"}, "service": "second"})
		defer second.stop()
		await(t, "the second stands by", second.standsBy)

		resume := make(chan struct{})
		host.resume.Store(&resume)
		w.create("/filtered", "")
		waits := w.do(sdk.Op{Kind: sdk.OpCreate, Path: "/app", ACL: sdk.OpenACL()})
		var m nats.Metrics
		await(t, "the second finds the change that waits", func() bool {
			reply, err := conn.Request("second.status", nil, time.Minute)
			m = nats.Metrics{}
			return err == nil && json.Unmarshal(reply.Data, &m) == nil && strings.Contains(m.Why, "lacks zxid")
		})
		if want := fmt.Sprintf("lacks zxid %#x", waits.Zxid); !strings.HasSuffix(m.Why, want) || m.Publishes || m.LagZxid == 0 || m.LagMillis < 250 {
			t.Errorf("%+v, want a lag and %q", m, want)
		}
		if second.standsBy() {
			t.Error("the second is ready although nothing is published")
		}
		close(resume)
		await(t, "the second is ready again", second.standsBy)
	})
}
