package nats_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/consumers"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/mirror"
	"github.com/grove-coordination/grove/sdk/mirror/natsmirror"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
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

// openShop returns a cluster without NATS. Ann reads /shop/jobs, and the roles more and rest read the two other subtrees.
func openShop(t *testing.T) *teams {
	o := openWithoutTeams(t, feed.Limits{})
	o.addTeam("ann", "shop")
	for _, name := range []string{"jobs", "more", "rest"} {
		o.write("/shop/"+name+"/a", "old")
		o.do(access.Request{Do: access.AddRole, Name: name, Grants: readsOf("/shop/" + name)})
	}
	o.give("ann", "jobs")
	o.take("ann", "shop.owner")
	o.setStream("ann", "/shop")
	return o
}

func (o *teams) serveAs(host sdk.Host, dir string) {
	o.adapter = start(o.t, host, []string{"feed", "read", "as:ip", "streams"}, map[string]any{"store_dir": dir, "listen": "127.0.0.1:0"})
	await(o.t, "adapter publishes", o.adapter.publishes)
	o.url, _ = o.adapter.Ready()
}

func TestNewRoleSendsOnlyTheNodesThatItAdds(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openShop(t)
		o.serve(nil)
		ann := o.connect("ann")
		jobs, more := declare(t, ann, "jobs", "grove.*.shop.jobs.>"), declare(t, ann, "more", "grove.*.shop.more.>")
		all := declare(t, ann, "all", "grove.gap", "grove.progress", "grove.*.shop.*.a")
		takes(t, all, "created.shop.jobs.a=old")
		o.write("/shop/jobs/b", "1")
		takes(t, jobs, "created.shop.jobs.a=old", "created.shop.jobs.b=1")
		o.give("ann", "more")
		takes(t, more, "gap.shop.more.%gap=", "snapshot.shop.more.a=old")
		if header := takes(t, all, "gap=").Headers(); header.Get("Grove-Snapshot") != "" {
			t.Errorf("the gap makes a reader discard its copy: %v", header)
		}
		o.write("/shop/jobs/a", "new")
		takes(t, jobs, "changed.shop.jobs.a=new")
		takes(t, all, "snapshot.shop.more.a=old", "progress=", "changed.shop.jobs.a=new")
	})
}

// A program for release 0.6.0 may drop its copy at the gap, and wait for the end marker.
func TestNewRoleSendsAWholeSnapshotToAReaderOfTheEndMarker(t *testing.T) {
	for _, filters := range [][]string{{"grove.snapshot"}, {"grove.>"}, nil} {
		natstest.Run(t, func(t *testing.T) {
			o := openShop(t)
			o.serve(nil)
			ann := o.connect("ann")
			jobs := declare(t, ann, "jobs", "grove.*.shop.jobs.a", "grove.gap")
			takes(t, jobs, "created.shop.jobs.a=old")
			declare(t, ann, "copy", filters...)
			o.give("ann", "more")
			takes(t, jobs, "gap=", "snapshot.shop.jobs.a=old")
		})
	}
}

// interruptedMember stops a snapshot after the node /shop/more.
type interruptedMember struct {
	*core.Node
	hangs atomic.Bool
}

func (m *interruptedMember) SnapshotAs(ctx context.Context, who []sdk.Identity, path string) (sdk.Snapshot, error) {
	snapshot, err := m.Node.SnapshotAs(ctx, who, path)
	return &interruptedSnapshot{Snapshot: snapshot, member: m}, err
}

type interruptedSnapshot struct {
	sdk.Snapshot
	member *interruptedMember
}

func (s *interruptedSnapshot) Next(ctx context.Context, dst []sdk.Change) (int, error) {
	if s.member.hangs.Load() {
		<-ctx.Done()
		return 0, ctx.Err()
	}
	n, err := s.Snapshot.Next(ctx, dst[:1])
	s.member.hangs.Store(n == 1 && dst[0].Path == "/shop/more")
	return n, err
}

func TestNextPublisherFinishesTheAddedNodes(t *testing.T) {
	for _, anotherRole := range []bool{false, true} {
		natstest.Run(t, func(t *testing.T) {
			o, dir := openShop(t), t.TempDir()
			member := &interruptedMember{Node: o.node}
			o.serveAs(member, dir)
			o.write("/shop/jobs/a", "1")
			takes(t, declare(t, o.connect("ann"), "jobs", "grove.*.shop.jobs.>"), "created.shop.jobs.a=old", "changed.shop.jobs.a=1")
			o.give("ann", "more")
			await(t, "the publisher hangs", member.hangs.Load)
			sleep.For(t.Context(), time.Second)
			o.adapter.stop()
			if anotherRole {
				o.give("ann", "rest")
			}
			o.serveAs(o.node, dir)
			ann := o.connect("ann")
			takes(t, declare(t, ann, "more", "grove.snapshot.shop.more.>"), "snapshot.shop.more.a=old")
			if anotherRole {
				takes(t, declare(t, ann, "rest", "grove.snapshot.shop.rest.>"), "snapshot.shop.rest.a=old")
			}
			o.write("/shop/jobs/a", "2")
			takes(t, declare(t, ann, "jobs", "grove.*.shop.jobs.>"), "changed.shop.jobs.a=2")
		})
	}
}

// unawareMember also wakes no caller that waits for a change of the streams.
type unawareMember struct{ *slowMember }

func (m unawareMember) AwaitStreams(ctx context.Context, known uint64) (sdk.Streams, error) {
	if known != 0 {
		<-ctx.Done()
		return sdk.Streams{}, ctx.Err()
	}
	return m.Node.AwaitStreams(ctx, known)
}

func TestAccountStreamSkipsNoChangeOfABrieflyLostRole(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openShop(t)
		member := unawareMember{&slowMember{Node: o.node, resume: make(chan struct{})}}
		o.serveAs(member, t.TempDir())
		worker := declare(t, o.connect("ann"), "worker", "grove.changed.>")
		o.write("/shop/jobs/a", "1")
		takes(t, worker, "changed.shop.jobs.a=1")
		natstest.Settle()
		member.pauses.Store(true)
		o.take("ann", "jobs")
		o.write("/shop/jobs/a", "2")
		sleep.For(t.Context(), time.Second) // the feed has left this change out
		o.give("ann", "jobs")
		close(member.resume)
		o.write("/shop/jobs/a", "3")
		takes(t, worker, "changed.shop.jobs.a=2", "changed.shop.jobs.a=3")
	})
}

// The stream reads the public nodes, and so gains what is left of the removed space.
func TestRemovalOfAnotherSpaceGivesAGapOnlyToItsReaders(t *testing.T) {
	for _, wide := range []bool{false, true} {
		natstest.Run(t, func(t *testing.T) {
			o := openTeams(t, nil)
			o.write("/blue/a", "earlier")
			o.write("/blue/a", "present")
			o.setStream("ann", "/")
			ann := o.connect("ann")
			worker := declare(t, ann, "worker", "grove.*.red.>", "grove.gap")
			if wide {
				declare(t, ann, "wide", "grove.*.*.a", "grove.gap")
			}
			o.write("/red/a", "1")
			takes(t, worker, "created.red.a=1")
			o.do(access.Request{Do: access.RemoveSpace, Name: "blue", Force: true})
			keepsValues(t, ann, "1", "present")
			o.write("/red/a", "2")
			if wide { // the marker has one subject for all consumers
				takes(t, worker, "gap=")
			}
			takes(t, worker, "changed.red.a=2")
		})
	}
}

// A team adds a path, and only then starts the workers for it. The gap tells them to look for the nodes that they lack.
func TestConsumerThatIsDeclaredAfterAGainGetsTheGap(t *testing.T) {
	for _, added := range []string{"/open", "/blue"} { // the space at /blue was removed earlier
		t.Run(added[1:], func(t *testing.T) {
			natstest.Run(t, func(t *testing.T) {
				o := openTeams(t, nil)
				o.write("/open/a", "present")
				o.write("/blue/a", "present")
				o.setStream("ann", "/red")
				ann := o.connect("ann")
				worker := declare(t, ann, "worker", "grove.*.red.>", "grove.gap")
				o.write("/red/a", "1")
				takes(t, worker, "created.red.a=1")
				o.do(access.Request{Do: access.RemoveSpace, Name: "blue", Force: true})
				natstest.Settle()
				o.setStream("ann", "/red", added)
				keepsValues(t, ann, "1", "present")
				takes(t, declare(t, ann, "pool", "grove.created.open.>", "grove.created.blue.>", "grove.gap"), "gap=")
			})
		})
	}
}

// slowMember wakes no caller that waits for other rights, and can pause a login's feed after a read.
type slowMember struct {
	*core.Node
	pauses atomic.Bool
	resume chan struct{}
}

func (m *slowMember) AwaitRights(ctx context.Context, who []sdk.Identity, known uint64) (sdk.Rights, error) {
	if known != 0 {
		<-ctx.Done()
		return sdk.Rights{}, ctx.Err()
	}
	return m.Node.AwaitRights(ctx, who, known)
}

func (m *slowMember) FollowAs(ctx context.Context, who []sdk.Identity, want sdk.Following) (sdk.Feed, error) {
	feed, err := m.Node.FollowAs(ctx, who, want)
	return pausingFeed{feed, m}, err
}

type pausingFeed struct {
	sdk.Feed
	member *slowMember
}

func (f pausingFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	n, err := f.Feed.Next(ctx, dst)
	if f.member.pauses.Load() {
		select {
		case <-f.member.resume:
		case <-ctx.Done():
		}
	}
	return n, err
}

func TestRightThatReturnsBeforeThePublisherWakesHidesNoChange(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		c := openCarrier(t)
		c.renew(readsOf("/red"))
		member := &slowMember{Node: c.node, resume: make(chan struct{})}
		a := start(t, member, []string{"feed", "read"}, map[string]any{"url": c.url, "token": c.file})
		await(t, "adapter publishes", a.publishes)
		worker := declare(t, connect(t, c.url), "worker", "grove.gap", "grove.*.red.a")
		c.write("/red/a", "1")
		takes(t, worker, "created.red.a=1")
		natstest.Settle()
		member.pauses.Store(true)
		c.take("ann", "red.owner")
		c.write("/red/a", "2")
		<-time.After(time.Second) // the feed has left this change out
		c.give("ann", "red.owner")
		close(member.resume)
		c.write("/red/a", "3")
		takes(t, worker, "changed.red.a=2", "changed.red.a=3")
	})
}

func TestLateUpdateThatPutsOldRightsBackSkipsNoGap(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		c := openCarrier(t)
		c.renew(readsOf("/red", "/open"))
		c.start(c.file, true)
		conn := connect(t, c.url)
		js, worker := jetStream(t, conn), declare(t, conn, "worker", "grove.created.open", "grove.snapshot.red.a")
		outdated, err := js.Stream(t.Context(), "GROVE")
		if err != nil {
			t.Fatal(err)
		}
		c.take("ann", "red.owner")
		c.write("/red/a", "hidden")
		c.write("/open", "")
		takes(t, worker, "created.open=")
		if _, err := js.UpdateStream(t.Context(), outdated.CachedInfo().Config); err != nil {
			t.Fatal(err)
		}
		<-time.After(10 * time.Second)
		c.adapter.stop()
		c.give("ann", "red.owner")
		c.start(c.file, true)
		takes(t, worker, "snapshot.red.a=hidden")
	})
}

// A member has the file of a debt, and a late update has left the stream without its mark.
func TestMemberAsksAgainForAGapWhoseMarkIsLost(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		o := openTeams(t, map[string]any{"store_dir": dir})
		account := embedded.StreamAccountName(o.setStream("ann").ID)
		own, shared := declare(t, o.connect("ann"), "own", "grove.gap"), declare(t, o.connect(""), "shared", "grove.gap")
		o.write("/open", "")
		for _, name := range []string{"gap-owed.A", "gap-owed-" + account + ".B", "gap-owed-" + embedded.StreamAccountName(1) + ".REMOVED"} {
			if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		takes(t, own, "gap=")
		takes(t, shared, "gap=")
		await(t, "the member forgets its debts", func() bool {
			left, err := filepath.Glob(filepath.Join(dir, "gap-owed*"))
			return err == nil && len(left) == 0
		})
	})
}

// Every source of package mirror shows the same nodes, whether it starts with some rights or gets them while it runs.
func TestAllSourcesAgreeOnRights(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		server := clienttest.Start(t)
		o := teamsOf(t, server.Host().(*core.Node))
		o.addTeam("ben", "red")
		o.serve(map[string]any{"jetstream": false})
		for _, path := range []string{"/red/a", "/red/a/x", "/red/b", "/red/b/y"} {
			o.write(path, "")
		}
		for role, path := range map[string]string{"red.all": "/red", "red.a": "/red/a", "red.y": "/red/b/y", "red.c": "/red/c"} {
			o.do(access.Request{Do: access.AddRole, Name: role, Grants: readsOf(path)})
		}
		o.do(access.Request{Do: access.AddAccount, Name: "ann"})
		start := func(limit *access.Limit) []*keptCopy {
			token, _ := o.addToken("ann", limit)
			who, err := sdk.LogIn(t.Context(), o.node, sdk.Credentials{Secret: token})
			if err != nil {
				t.Fatal(err)
			}
			config := server.Config("site")
			config.Auth = []client.Credential{{Scheme: sdk.SchemeAccount, Secret: []byte(token)}}
			return []*keptCopy{
				keepSource(t, mirror.HostAs(o.node, who), "/red"),
				keepSource(t, natsmirror.Source(o.connect(token), ""), "/red"),
				keepSource(t, mirror.Client(config), "/red"),
			}
		}
		grant := func(roles ...string) func() {
			return func() { o.do(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: roles}) }
		}
		revoke := func(roles ...string) func() {
			return func() { o.do(access.Request{Do: access.ChangeAccount, Name: "ann", RemoveRoles: roles}) }
		}
		setACL := func(path string, acl []sdk.ACL) func() {
			return func() { o.super.do(sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: acl, Version: sdk.AnyVersion}) }
		}
		const whole = "/red= /red/a= /red/a/x= /red/b= /red/b/y= /red/c=1"
		running, limited := start(nil), start(&access.Limit{Grants: readsOf("/red/a/x")})
		for _, row := range []struct {
			name          string
			change        func()
			want, limited string
		}{
			{"no role", func() {}, "", ""},
			{"a deep part", grant("red.y"), "/red/b/y=", ""},
			{"more parts", grant("red.a", "red.c"), "/red/a= /red/a/x= /red/b/y=", "/red/a/x="},
			{"a part is created", func() { o.write("/red/c", "1") }, "/red/a= /red/a/x= /red/b/y= /red/c=1", "/red/a/x="},
			{"the root", grant("red.all"), whole, "/red/a/x="},
			{"only parts again", revoke("red.all", "red.c"), "/red/a= /red/a/x= /red/b/y=", "/red/a/x="},
			{"an ACL hides a parent", setACL("/red/a", forStranger), "/red/a/x= /red/b/y=", "/red/a/x="},
			{"an administrator", grant(access.AdminRole), whole, "/red/a/x="},
			{"no administrator", revoke(access.AdminRole), "/red/a/x= /red/b/y=", "/red/a/x="},
			{"an ACL hides the child", setACL("/red/a/x", forStranger), "/red/b/y=", ""},
			{"an ACL reveals the child", setACL("/red/a/x", sdk.OpenACL()), "/red/a/x= /red/b/y=", "/red/a/x="},
			{"the root without a part", grant("red.all"), "/red= /red/a/x= /red/b= /red/b/y= /red/c=1", "/red/a/x="},
			{"only an ACL is overridden", grant(access.AdminRole), whole, "/red/a/x="},
			{"only an ACL applies again", revoke(access.AdminRole), "/red= /red/a/x= /red/b= /red/b/y= /red/c=1", "/red/a/x="},
			{"no role again", revoke("red.all", "red.a", "red.y"), "", ""},
		} {
			row.change()
			fresh := start(nil)
			for i, source := range []string{"HostAs", "natsmirror", "Client"} {
				t.Log(row.name, "with", source)
				fresh[i].shows(row.want)
				fresh[i].stop()
				running[i].shows(row.want)
				limited[i].shows(row.limited)
			}
		}
		keepSource(t, mirror.Host(o.node), "/red").shows(whole)
	})
}
