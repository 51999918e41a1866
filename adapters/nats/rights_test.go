package nats_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

func (o *teams) give(account, role string) {
	o.do(access.Request{Do: access.ChangeAccount, Name: account, Roles: []string{role}})
}

func (o *teams) take(account, role string) {
	o.do(access.Request{Do: access.ChangeAccount, Name: account, RemoveRoles: []string{role}})
}

// carrier publishes the changes of ann's token to an external server.
type carrier struct {
	*teams
	file, tokenID string
}

func openCarrier(t *testing.T) *carrier {
	c := &carrier{teams: openWithoutTeams(t, feed.Limits{}), file: filepath.Join(t.TempDir(), "token")}
	c.url = startServer(t, nil).ClientURL()
	c.addTeam("ann", "red")
	c.addTeam("ben", "blue")
	return c
}

// renew puts the next token into the file, and revokes the former one.
func (c *carrier) renew(grants []access.Grant) {
	token, id := c.addToken("ann", &access.Limit{Grants: grants})
	if err := os.WriteFile(c.file, []byte(token), 0o600); err != nil {
		c.t.Fatal(err)
	}
	if c.tokenID != "" {
		c.do(access.Request{Do: access.RevokeToken, Name: c.tokenID})
	}
	c.tokenID = id
}

func (c *carrier) start(token string, jetStream bool) {
	c.adapter = start(c.t, c.node, []string{"feed", "read"}, map[string]any{"url": c.url, "token": token, "jetstream": jetStream})
	await(c.t, "adapter publishes", c.adapter.publishes)
}

func TestPublisherWithATokenGivesAGapWhenItMayReadMore(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		c := openCarrier(t)
		c.renew(readsOf("/red", "/open"))
		c.start(c.file, true)
		worker := declare(t, connect(t, c.url), "worker", "grove.gap", "grove.changed.>", "grove.snapshot.*.a")
		passes := func(data string) { // and no gap comes before
			t.Helper()
			c.write("/open", data)
			takes(t, worker, "changed.open="+data)
		}
		startsAnew := func(nodes ...string) {
			t.Helper()
			takes(t, worker, append([]string{"gap="}, nodes...)...)
			passes("after the snapshot")
		}
		c.write("/open", "")
		c.write("/blue/a", "other")
		c.write("/red/a", "1")
		passes("start")

		c.take("ann", "red.owner")
		c.write("/red/a", "2")
		passes("with fewer rights")
		c.give("ann", "red.owner")
		startsAnew("snapshot.red.a=2")

		c.renew(append(readsOf("/open"), access.Grant{Path: "/red", Perms: access.Perms(sdk.PermAll)}))
		passes("with the next token, which may write")
		c.give("ann", "blue.owner")
		c.adapter.stop()
		c.start(c.file, true)
		passes("after a restart")

		c.renew(readsOf("/red", "/open", "/blue"))
		startsAnew("snapshot.blue.a=other")

		c.take("ann", "red.owner")
		c.write("/red/a", "3")
		passes("before the stop")
		c.adapter.stop()
		c.give("ann", "red.owner")
		c.start(c.file, true)
		startsAnew("snapshot.red.a=3")

		c.allowOnly("/blue/a", "ben")
		passes("without the private node")
		c.give("ann", access.AdminRole)
		startsAnew("snapshot.blue.a=other", "snapshot.red.a=3")
	})
}

func TestPublisherThatGetsOrLosesItsTokenGivesAGap(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		c := openCarrier(t)
		c.start("", true)
		worker := declare(t, connect(t, c.url), "worker", "grove.gap", "grove.created.*.a", "grove.snapshot.*.a")
		c.write("/red/a", "red")
		c.write("/open/a", "public")
		takes(t, worker, "created.open.a=public")
		c.adapter.stop()
		c.renew(readsOf("/red"))
		c.start(c.file, true)
		takes(t, worker, "gap=", "snapshot.red.a=red")
		c.write("/red/b", "")
		takes(t, declare(t, connect(t, c.url), "later", "grove.created.red.b"), "created.red.b=") // so the snapshot is complete
		c.adapter.stop()
		c.start("", true)
		takes(t, worker, "gap=", "snapshot.open.a=public")
	})
}

func TestPlainPublisherWithATokenGivesAGapWhenItMayReadMore(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		c := openCarrier(t)
		c.renew(readsOf("/red", "/blue"))
		sub := subscribe(t, connect(t, c.url), "grove.>")
		c.start(c.file, false)
		c.write("/blue/a", "hidden")
		c.write("/red/a", "1")
		hears(t, "a subscriber", sub, "grove.gap=", "grove.created.red.a=1")
		c.give("ann", "blue.owner")
		hears(t, "a subscriber", sub, "grove.gap=")
	})
}

// The stream keeps no names after the right is lost, so only the gap tells a program that /red/a is gone.
func TestRegainedRightGivesAGapAndNamesNoVanishedNode(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.give("ann", "blue.owner")
		o.setStream("ann")
		ann := o.connect("ann")
		worker := declare(t, ann, "worker", "grove.*.red.>", "grove.snapshot")
		o.write("/red/a", "1")
		o.write("/red/b", "2")
		takes(t, worker, "created.red.a=1", "created.red.b=2")
		o.take("ann", "red.owner")
		keepsValues(t, ann)
		o.super.do(sdk.Op{Kind: sdk.OpDelete, Path: "/red/a", Version: sdk.AnyVersion})
		o.write("/blue/a", "later")
		keepsValues(t, ann, "later")
		o.give("ann", "red.owner")
		takes(t, worker, "gap.red.%gap=", "snapshot.red.b=2", "snapshot=")
	})
}

func TestRemedyKeepsThePathsOfAStream(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.setStream("ann", "/red", "/it's")
		ann := o.connect("ann")
		declare(t, ann, "all", "grove.>")
		declare(t, ann, "narrow", "grove.*.red.>")
		declare(t, ann, "public", "grove.*.open.>")
		if got := findings(t, ann); len(got) != 1 || !strings.HasSuffix(got["public"], `run: grove stream set ann '/it'\''s' /red /open`) {
			t.Errorf("the findings are %q", got)
		}
		o.give("ann", "blue.owner")
		if got := findings(t, ann); len(got) != 2 || !strings.Contains(got["all"], "space /blue") || !strings.HasSuffix(got["all"], " /red /blue") {
			t.Errorf("with another space the findings are %q", got)
		}
		o.setStream("ann", "/it's", "/red", "/blue", "/open")
		if got := findings(t, ann); len(got) > 0 {
			t.Errorf("after the remedies the findings are %q", got)
		}
		o.take("ann", "red.owner")
		if got := findings(t, ann); !strings.Contains(got["narrow"], "give the account a role") {
			t.Errorf("without the role the findings are %q", got)
		}
		token := o.connect(o.tokenFor("ann", "/red"))
		declare(t, token, "wide", "grove.>")
		if got := findings(t, token); !strings.HasSuffix(got["wide"], "lacks: give the account a role that reads them") {
			t.Errorf("for a token without the role the findings are %q", got)
		}
	})
}

func TestOnlyAnExistingConsumerCountsAsReplaced(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{})
		o.addTeam("ann", "red")
		o.addTeam("ben", "blue")
		grant := []string{"feed", "read", "write", "streams", "as:frontend:nats"}
		o.adapter = start(t, o.node, grant, map[string]any{"store_dir": t.TempDir(), "listen": "127.0.0.1:0"})
		await(t, "adapter publishes", o.adapter.publishes)
		o.url, _ = o.adapter.Ready()
		ann, ben, stranger := o.connect("ann"), o.connect("ben"), o.connect("")
		replace := func(name string) { // all earlier declarations are noted when it returns
			declare(t, ann, name, "grove.*.a")
			declare(t, ben, name, "grove.*.b")
			await(t, "the replacement is noted", func() bool { return strings.Contains(findings(t, ann)[name], "another account replaced it") })
		}
		declare(t, ann, "reused", "grove.*.a")
		replace("first")
		if err := jetStream(t, ann).DeleteConsumer(untilHang(t), "GROVE", "reused"); err != nil {
			t.Fatal(err)
		}
		declare(t, ben, "reused", "grove.*.b")
		replace("second")
		if got := findings(t, ann); len(got) != 2 {
			t.Errorf("the findings are %q", got)
		}

		var round int // the adapter needs a moment to learn of a consumer that no account has declared
		declare(t, stranger, "0", "grove.*.a")
		await(t, "the status names the stranger's consumer", func() bool {
			declare(t, ben, fmt.Sprint(round), "grove.*.b")
			round++
			declare(t, stranger, fmt.Sprint(round), "grove.*.a")
			replace(fmt.Sprint("round", round))
			return strings.Contains(fmt.Sprint(findings(t, ann)), "its earlier user is unknown")
		})
	})
}
