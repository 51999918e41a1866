package nats_test

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

var (
	anyone = []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Anyone}}
	nobody = []sdk.ACL{{Perms: sdk.PermAll &^ sdk.PermRead, Identity: sdk.Anyone}, {Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "sasl", ID: "ann"}}}
)

// closedHost is a server that lets in nobody without a login.
type closedHost struct {
	sdk.Host
	sdk.Snapshotter
}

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
		start(t, closedHost{node, node}, grants, settings)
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
		a := start(t, closedHost{node, node}, grants, settings)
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
		start(t, closedHost{node, node}, grants, settings)
		await(t, "requests are answered", func() bool {
			_, code := ask(t, conn, "grove-service.get", `{"path":"/open"}`)
			return code == ""
		})
	})
}
