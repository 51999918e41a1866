package nats_test

import (
	"context"
	"encoding/json"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	client "github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// loginReads counts the reads of the change log for logins and their streams.
type loginReads struct {
	*core.Node
	count atomic.Int64
}

func (h *loginReads) FollowAs(ctx context.Context, who []sdk.Identity, want sdk.Following) (sdk.Feed, error) {
	opened, err := h.Node.FollowAs(ctx, who, want)
	return loginFeed{opened, h}, err
}

type loginFeed struct {
	sdk.Feed
	reads *loginReads
}

func (f loginFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	defer f.reads.count.Add(1)
	return f.Feed.Next(ctx, dst)
}

// Logins, their streams and their waiting requests read nothing while other nodes change, and still miss nothing.
func TestLoginsReadOnlyWhenTheirNodesChange(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{})
		o.addTeam("ann", "red")
		o.addTeam("ben", "blue")
		reads := &loginReads{Node: o.node}
		o.adapter = start(t, reads, []string{"feed", "read", "as:ip", "streams"}, map[string]any{"store_dir": t.TempDir(), "listen": "127.0.0.1:0"})
		await(t, "adapter publishes", o.adapter.publishes)
		o.url, _ = o.adapter.Ready()
		allSleep := func() (zxid int64) {
			t.Helper()
			for range 5 {
				reads.count.Store(0)
				zxid = o.write("/other", "")
				time.Sleep(10 * time.Millisecond)
				synctest.Wait()
			}
			if n := reads.count.Load(); n > 0 {
				t.Fatalf("a write that no subscriber wants causes %d reads", n)
			}
			return zxid
		}
		logIn := func(limit *access.Limit) *client.Conn {
			token, _ := o.addToken("ann", limit)
			return o.connect(token)
		}
		read := access.Perms(sdk.PermRead)
		whole, limited := logIn(nil), logIn(&access.Limit{Grants: []access.Grant{{Path: "/blue", Perms: read}, {Path: "/red", Perms: read}}})
		if _, err := askForStream(t, jetStream(t, limited)); err != nil { // which replaces the imports of its NATS account
			t.Fatal(err)
		}
		for _, conn := range []*client.Conn{whole, limited} {
			former := subscribe(t, conn, "grove.gap")
			for i, subject := range []string{"grove.*.red.0", "*.*.red.1", "grove.*.red.>"} {
				allSleep()
				if err := former.Unsubscribe(); err != nil { // so the number of subscriptions stays the same
					t.Fatal(err)
				}
				former = subscribe(t, conn, subject)
				zxid := o.write(fmt.Sprint("/red/", i), "")
				if got := heard(t, former).Header.Get("Grove-Zxid"); got != fmt.Sprint(zxid) {
					t.Errorf("a new subscription to %s begins at zxid %s, want %d", subject, got, zxid)
				}
			}
		}

		replies := subscribe(t, whole, "replies")
		for messages := range 2 {
			if err := whole.PublishRequest("grove-service.follow", "replies", []byte(`{"wait_ms":1000,"subject":"grove.*.red.>"}`)); err != nil {
				t.Fatal(err)
			}
			zxid := allSleep()
			if messages > 0 {
				zxid = o.write("/red/awaited", "")
			}
			var p changePage
			err := json.Unmarshal(heard(t, replies).Data, &p)
			if err != nil || p.After != fmt.Sprint(zxid) || len(p.Messages) != messages {
				t.Errorf("a waiting request gets %+v (%v), want %d messages up to zxid %d", p, err, messages, zxid)
			}
		}

		allSleep()
		all := subscribe(t, limited, "grove.>")
		allSleep()
		o.do(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{"blue.owner"}})
		hears(t, "a token with a new role", all, "grove.gap=")
		o.write("/blue/a", "new")
		hears(t, "a token with a new role", all, "grove.created.blue.a=new")
	})
}
