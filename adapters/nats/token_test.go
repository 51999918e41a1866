package nats_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/nats/internal/consumers"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

func TestTokenThatOnlyWritesIsToldWhyItHasNoStream(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		token, _ := o.addToken("ann", &access.Limit{Grants: []access.Grant{{Path: "/red", Perms: access.Perms(sdk.PermWrite)}}})
		_, err := jetStream(t, o.connect(token)).Stream(untilHang(t), "GROVE")
		if err == nil || !strings.Contains(err.Error(), "this token may read no path") {
			t.Errorf("got %v", err)
		}
	})
}

func TestTokenSeesTheProgressOfItsStreamAlone(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		ann := o.connect(o.tokenFor("ann", "/red"))
		declare(t, o.connect(o.tokenFor("ben", "/blue")), "worker")
		o.write("/red/a", "1")
		takes(t, declare(t, ann, "worker"), "created.red=", "created.red.a=1")
		var reply struct{ Streams []consumers.Progress }
		msg, err := ann.Request("grove-service.consumers", nil, patience)
		if err != nil || json.Unmarshal(msg.Data, &reply) != nil || len(reply.Streams) != 1 {
			t.Fatal(reply, err)
		}
		if s := reply.Streams[0]; s.Account != "ann" || s.Messages < 2 || s.Consumers != 1 || s.LastMessage.IsZero() {
			t.Errorf("got %+v", s)
		}
	})
}

func TestPublisherWithATokenLeavesOutTheServersOwnNodes(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o, url, file := openWithoutTeams(t, feed.Limits{}), startServer(t, nil).ClientURL(), filepath.Join(t.TempDir(), "token")
		o.addTeam("ann", "red")
		change := func(data string) {
			o.super.do(sdk.Op{Kind: sdk.OpSetData, Path: "/zookeeper/config", Data: []byte(data), Version: sdk.AnyVersion})
		}
		change("before")
		if err := os.WriteFile(file, []byte(o.tokenFor("ann", "/red")), 0o600); err != nil {
			t.Fatal(err)
		}
		a := start(t, o.node, []string{"feed", "read"}, map[string]any{"url": url, "token": file})
		await(t, "adapter publishes", a.publishes)
		conn := connect(t, url)
		change("after")
		o.write("/red/a", "1")
		takes(t, declare(t, conn, "worker"), "created.red=", "created.red.a=1")
		msg, err := conn.Request("grove-service.snapshot", []byte(`{"path":"/"}`), patience)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(msg.Data), "/zookeeper") {
			t.Errorf("the snapshot is %s", msg.Data)
		}
	})
}

// The change log hides the changes of a removed space, also from a publisher that has not read them yet.
func TestPublisherWithATokenGivesAGapWhenItsSpaceIsRemoved(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		c := openCarrier(t)
		c.give("ann", "blue.owner")
		c.renew(readsOf("/red", "/blue"))
		c.start(c.file, true)
		conn := connect(t, c.url)
		worker := declare(t, conn, "worker", "grove.gap", "grove.created.*.a", "grove.snapshot.*.a")
		declare(t, conn, "outside", "grove.*.open.>")
		c.write("/red/a", "1")
		takes(t, worker, "created.red.a=1")
		if got := findings(t, conn); len(got) != 1 || !strings.Contains(got["outside"], "token may not read") {
			t.Errorf("the findings are %q", got)
		}
		c.adapter.stop()
		c.write("/red/a", "2")
		c.do(access.Request{Do: access.RemoveSpace, Name: "red", Force: true})
		c.start(c.file, true)
		takes(t, worker, "gap=", "snapshot.red.a=2")
		c.do(access.Request{Do: access.RemoveSpace, Name: "blue", Force: true})
		// A running publisher notices the removal when it next reads the change log. That may be before this write or after it,
		// so the write is either a change or a part of the snapshot.
		c.write("/red/b", "3")
		takes(t, worker, "gap=", "snapshot.red.a=2")
		msg, err := declare(t, conn, "later", "grove.created.red.b", "grove.snapshot.red.b").Next()
		if err != nil || string(msg.Data()) != "3" {
			t.Errorf("the write after the removal is missing: %v", err)
		}
	})
}
