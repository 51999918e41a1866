package nats_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func (o *teams) setStream(account string, paths ...string) access.Stream {
	o.t.Helper()
	return o.do(access.Request{Do: access.SetStream, Name: account, Paths: paths}).Streams[0]
}

func readsOf(paths ...string) (grants []access.Grant) {
	for _, path := range paths {
		grants = append(grants, access.Grant{Path: path, Perms: access.Perms(sdk.PermRead)})
	}
	return grants
}

func (o *teams) tokenFor(account string, paths ...string) string {
	token, _ := o.addToken(account, &access.Limit{Grants: readsOf(paths...)})
	return token
}

func (o *teams) allowOnly(path, account string) {
	acl := []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: sdk.SchemeSASL, ID: account}}}
	o.super.do(sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: acl, Version: sdk.AnyVersion})
}

func untilHang(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func declare(t *testing.T, conn *client.Conn, name string, filters ...string) jetstream.Consumer {
	t.Helper()
	c, err := jetStream(t, conn).CreateOrUpdateConsumer(untilHang(t), "GROVE", jetstream.ConsumerConfig{Durable: name, FilterSubjects: filters})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// takes checks and acknowledges the next messages of a consumer, each as SUBJECT=BODY without the prefix.
func takes(t *testing.T, c jetstream.Consumer, want ...string) (last jetstream.Msg) {
	t.Helper()
	for i, line := range want {
		msg, err := c.Next(jetstream.FetchMaxWait(patience))
		if err != nil {
			t.Fatalf("message %d of %q: %v", i, want, err)
		}
		if got := fmt.Sprintf("%s=%s", msg.Subject(), msg.Data()); got != "grove."+line {
			t.Fatalf("got %.100s as message %d of %.100q", got, i, want)
		}
		if err := msg.DoubleAck(untilHang(t)); err != nil {
			t.Fatal(err)
		}
		last = msg
	}
	return last
}

// keepsValues waits until the values in the stream of a login are the wanted ones.
func keepsValues(t *testing.T, conn *client.Conn, want ...string) {
	t.Helper()
	ctx := untilHang(t)
	stream, err := jetStream(t, conn).Stream(ctx, "GROVE")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	defer func() {
		if t.Failed() {
			t.Logf("the stream holds %q", got)
		}
	}()
	await(t, fmt.Sprintf("the stream holds %q", want), func() bool {
		got = nil
		for next := uint64(1); ; {
			msg, err := stream.GetMsg(ctx, next, jetstream.WithGetMsgSubject(">"))
			if err != nil {
				return errors.Is(err, jetstream.ErrMsgNotFound) && slices.Equal(got, want)
			}
			if next = msg.Sequence + 1; len(msg.Data) > 0 {
				got = append(got, string(msg.Data))
			}
		}
	})
}

// findings returns the problems that a client is told of, by the name of the consumer.
func findings(t *testing.T, conn *client.Conn) map[string]string {
	t.Helper()
	var reply struct {
		Findings []struct{ Consumer, Problem string }
	}
	problems := map[string]string{}
	await(t, "the consumers are read", func() bool {
		msg, err := conn.Request("grove-service.consumers", nil, patience)
		reply.Findings = nil
		if err != nil || json.Unmarshal(msg.Data, &reply) != nil {
			t.Fatal(msg, err)
		}
		clear(problems)
		for _, f := range reply.Findings {
			problems[f.Consumer] += f.Problem
		}
		return reply.Findings != nil && problems[""] == ""
	})
	return problems
}

func TestTeamsHaveTheirOwnConsumers(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.write("/red/old", "r0")
		o.setStream("ann")
		ann, ben, stranger := o.connect("ann"), o.connect(o.tokenFor("ben", "/blue")), o.connect("")
		overheard, plain := subscribe(t, stranger, ">"), subscribe(t, ann, "grove.>")
		pushed := subscribe(t, ben, "_INBOX.pushed") // before the token has its stream
		bensInboxes := subscribe(t, ben, "_INBOX.>")
		if n := len(o.do(access.Request{Do: access.ListStreams}).Streams); n != 1 {
			t.Fatalf("%d streams before the token has used JetStream", n)
		}
		o.write("/blue/old", "b0")
		push := jetstream.ConsumerConfig{Durable: "push", DeliverSubject: "_INBOX.pushed", DeliverPolicy: jetstream.DeliverNewPolicy}
		if _, err := jetStream(t, ben).CreatePushConsumer(untilHang(t), "GROVE", push); err != nil {
			t.Fatal(err)
		}
		anns, bens := declare(t, ann, "worker"), declare(t, ben, "worker")
		o.write("/open", "public")
		o.write("/red/a", "r1")
		takes(t, anns, "created.red=", "created.red.old=r0", "created.red.a=r1")
		o.write("/blue/a", "b1")
		takes(t, bens, "created.blue=", "created.blue.old=b0", "created.blue.a=b1")
		hears(t, "the push consumer", pushed, "grove.created.blue.a=b1")
		o.write("/end", "")
		hears(t, "a plain subscriber", plain, "grove.created.open=public", "grove.created.red.a=r1", "grove.created.end=")

		for msg := heard(t, overheard); msg.Subject != "grove.created.end"; msg = heard(t, overheard) {
			if text := msg.Subject + string(msg.Data); strings.Contains(text, "worker") || strings.Contains(text, "red.a") {
				t.Errorf("a stranger hears %s", text)
			}
		}
		for msg := heard(t, bensInboxes); string(msg.Data) != "b1"; msg = heard(t, bensInboxes) {
			if strings.Contains(msg.Subject, ".red") {
				t.Errorf("the other team hears %s", msg.Subject)
			}
		}
		for _, other := range []*client.Conn{stranger, o.connect("ben"), o.connect(o.tokenFor("ben", "/red"))} {
			if err := jetStream(t, other).DeleteConsumer(untilHang(t), "GROVE", "worker"); !errors.Is(err, jetstream.ErrConsumerNotFound) {
				t.Errorf("another login deletes the consumer: %v", err)
			}
		}
		keepsValues(t, o.connect(o.tokenFor("ben", "/red")))
	})
}

func TestTeamCannotAlterItsStream(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.setStream("ann")
		o.write("/red/a", "kept")
		refused := make(chan error, 1)
		ann := o.connect("ann", client.ErrorHandler(func(_ *client.Conn, _ *client.Subscription, err error) { refused <- err }))
		keepsValues(t, ann, "kept")
		for _, subject := range []string{
			"$JS.API.STREAM.DELETE.GROVE", "$JS.API.STREAM.CREATE.MORE", "$JS.HELD.home.STREAM.PURGE.GROVE", "$JS.HELD.waiting.STREAM.PURGE.GROVE",
			"grove.created.red.forged",
		} {
			if err := ann.PublishRequest(subject, "_INBOX.answer", nil); err != nil {
				t.Fatal(err)
			}
			await(t, subject+" is refused", func() bool { return len(refused) > 0 && errors.Is(<-refused, client.ErrPermissionViolation) })
		}
	})
}

func TestConsumerOutlastsItsTokenAndARestart(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		settings := map[string]any{"store_dir": t.TempDir(), "store_key": "the first key"}
		o := openTeams(t, settings)
		token, id := o.addToken("ann", &access.Limit{Grants: readsOf("/red")})
		first := o.connect(token)
		o.write("/open", "")
		takes(t, declare(t, first, "worker"), "created.red=")
		takes(t, declare(t, o.connect("ben"), "shared", "grove.*.open"), "created.open=")
		o.do(access.Request{Do: access.RevokeToken, Name: id})
		await(t, "the revoked client is gone", first.IsClosed)
		o.write("/red/a", "1")
		o.adapter.stop()
		o.write("/red/b", "2")
		o.write("/open", "3")
		settings["store_key"], settings["old_store_keys"] = "the second key", []string{"the first key"}
		o.serve(settings)
		takes(t, declare(t, o.connect(o.tokenFor("ann", "/red", "/red/a")), "worker"), "created.red.a=1", "created.red.b=2")
		takes(t, declare(t, o.connect("ben"), "shared", "grove.*.open"), "changed.open=3")
	})
}

func TestStreamFollowsTheRightsOfItsAccount(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.do(access.Request{Do: access.AddRole, Name: "red.part", Grants: readsOf("/red/part")})
		o.do(access.Request{Do: access.ChangeAccount, Name: "ben", Roles: []string{"red.part"}})
		o.setStream("ben")
		ben := o.connect("ben")
		for _, path := range []string{"/blue/own", "/blue/closed", "/red/other", "/red/part/a.b/中文"} {
			o.write(path, filepath.Base(path))
		}
		o.write("/red/part/"+strings.Repeat("long", 600), "long")
		keepsValues(t, ben, "own", "closed", "中文", "long")

		o.do(access.Request{Do: access.ChangeAccount, Name: "ben", RemoveRoles: []string{"red.part"}})
		o.write("/red/part/late", "late")
		keepsValues(t, ben, "own", "closed")

		o.allowOnly("/blue/own", "ben")
		o.allowOnly("/blue/closed", "ann")
		o.write("/blue/closed", "secret")
		o.write("/blue/own", "own2")
		keepsValues(t, ben, "own", "own2")

		worker := declare(t, ben, "worker", "grove.*.red.other")
		o.do(access.Request{Do: access.AddRole, Name: "red.other", Grants: readsOf("/red/other")})
		o.do(access.Request{Do: access.ChangeAccount, Name: "ben", Roles: []string{"red.other"}})
		takes(t, worker, "gap.red.other=", "snapshot.red.other=other")
	})
}

func TestRegainedRightRepeatsNoChange(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		ann := o.connect(o.tokenFor("ann", "/red"))
		worker := declare(t, ann, "worker", "grove.*.red.a")
		o.write("/red/a", "1")
		takes(t, worker, "created.red.a=1")
		o.do(access.Request{Do: access.ChangeAccount, Name: "ann", RemoveRoles: []string{"red.owner"}})
		keepsValues(t, ann)
		o.do(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{"red.owner"}})
		takes(t, worker, "gap.red.a=", "snapshot.red.a=1")
	})
}

func TestRemovedSpaceLeavesOnlyItsPresentValues(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		ann := o.connect(o.tokenFor("ann", "/red"))
		o.write("/red/a", "earlier")
		o.write("/red/a", "present")
		keepsValues(t, ann, "earlier", "present")
		o.do(access.Request{Do: access.RemoveSpace, Name: "red", Force: true})
		keepsValues(t, ann, "present")
	})
}

func TestStreamOfAnAdministratorLosesPrivateValuesWithThatRole(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o, admin := openTeams(t, nil), []string{access.AdminRole}
		ann := o.connect(o.tokenFor("ann", "/red"))
		o.write("/red/private", "")
		o.allowOnly("/red/private", "ben")
		o.write("/red/private", "secret")
		o.write("/red", "open")
		keepsValues(t, ann, "open")
		o.do(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: admin})
		keepsValues(t, ann, "open", "open", "secret")
		o.do(access.Request{Do: access.ChangeAccount, Name: "ann", RemoveRoles: admin})
		keepsValues(t, ann, "open")
	})
}

// Each of these drops an unread message before the publisher's next regular look at the consumers.
func TestSuddenLossOfMessagesGivesAGap(t *testing.T) {
	fill := func(o *teams, root string, nodes int) {
		var ops []sdk.Op
		for i := range nodes {
			ops = append(ops, create(fmt.Sprint(root, "/", i), strings.Repeat("x", 16<<10)))
		}
		o.super.do(sdk.Op{Kind: sdk.OpMulti, Ops: ops})
	}
	lower := func(o *teams, dir string) {
		fill(o, "/open", 6)
		o.write("/open/end", "")
		for _, login := range []string{"", "ann"} {
			takes(o.t, declare(o.t, o.connect(login), "end", "grove.created.open.end"), "created.open.end=")
		}
		o.adapter.stop()
		o.serve(map[string]any{"store_dir": dir, "max_bytes": 64 << 10})
	}
	for name, c := range map[string]struct {
		login string
		lose  func(o *teams, dir string)
	}{
		"a large transaction":                {"", func(o *teams, _ string) { fill(o, "/open", 20) }},
		"a large snapshot":                   {"ann", func(o *teams, _ string) { fill(o, "/red", 20); o.setStream("ann", "/open", "/red") }},
		"a lower limit":                      {"ann", lower},
		"a lower limit of the shared stream": {"", lower},
	} {
		natstest.Subtest(t, name, func(t *testing.T) {
			dir := t.TempDir()
			o := openTeams(t, map[string]any{"store_dir": dir, "max_bytes": 256 << 10})
			o.setStream("ann", "/open")
			o.write("/open/job", "")
			declare(t, o.connect(c.login), "away", "grove.created.open.job", "grove.gap")
			declare(t, o.connect(c.login), "idle", "grove.created.open.rare")
			c.lose(o, dir)
			conn := o.connect(c.login)
			await(t, "the status names the consumer", func() bool { return strings.Contains(findings(t, conn)["away"], "got a gap") })
			takes(t, declare(t, conn, "away", "grove.created.open.job", "grove.gap"), "gap=")
			if problem := findings(t, conn)["idle"]; problem != "" {
				t.Errorf("a consumer that has missed nothing: %s", problem)
			}
		})
	}
}

func TestGapErasesANodeThatWasClosedInIt(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		closeInGap(t, 0)
		closeInGap(t, 256) // the publisher cannot add a consumer to read the stream
	})
}

func closeInGap(t *testing.T, consumers int) {
	o, settings := openWithoutTeams(t, feed.Limits{Bytes: 16 << 10}), map[string]any{"store_dir": t.TempDir()}
	o.addTeam("ann", "red")
	o.setStream("ann")
	o.serve(settings)
	o.write("/red/closed", "closed")
	o.write("/red/open", "open")
	ann := o.connect("ann")
	keepsValues(t, ann, "closed", "open")
	for i := range consumers {
		declare(t, ann, fmt.Sprint(i))
	}
	o.adapter.stop()
	o.allowOnly("/red/closed", "ben")
	for range 20 {
		o.write("/filler", strings.Repeat("x", 4<<10))
	}
	o.serve(settings)
	keepsValues(t, o.connect("ann"), "open", "open")
}

func TestStreamGoesWithItsAccount(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		o := openTeams(t, map[string]any{"store_dir": dir})
		stored := func(n int) func() bool {
			return func() bool {
				found, _ := filepath.Glob(filepath.Join(dir, "jetstream/grove-home-*"))
				return len(found) == n
			}
		}
		before := o.connect("ann")
		o.write("/open", "1")
		takes(t, declare(t, before, "worker", "grove.*.open"), "created.open=1")
		stream := o.setStream("ann")
		await(t, "the client of the shared stream must reconnect", before.IsClosed)
		during := o.connect("ann")
		takes(t, declare(t, during, "worker"), "created.red=")
		declare(t, o.connect(o.tokenFor("ann", "/red")), "worker")
		declare(t, o.connect(o.tokenFor("ben", "/blue")), "worker")

		o.do(access.Request{Do: access.RemoveStream, Name: fmt.Sprint(stream.ID)})
		await(t, "the client of the removed stream must reconnect", during.IsClosed)
		await(t, "the removed stream is deleted", stored(2))
		o.write("/open", "2")
		takes(t, declare(t, o.connect("ann"), "worker", "grove.*.open"), "changed.open=2")
		o.do(access.Request{Do: access.RemoveAccount, Name: "ann"})
		await(t, "the stream of the removed account is deleted", stored(1))

		o.adapter.stop()
		o.do(access.Request{Do: access.RemoveAccount, Name: "ben"})
		o.serve(map[string]any{"store_dir": dir})
		await(t, "a stream that has ended while NATS was down is deleted", stored(0))
	})
}

func TestStartClearsTheDirectoriesOfEarlierReleases(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		o := openTeams(t, map[string]any{"store_dir": dir})
		stream := o.setStream("ann")
		takes(t, declare(t, o.connect("ann"), "worker"), "created.red=")
		o.adapter.stop()
		for i := range 50 { // no member can tell from these IDs that the streams have ended
			if err := os.MkdirAll(filepath.Join(dir, fmt.Sprintf("jetstream/grove-home-%d/streams", 1000+i)), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		o.write("/red/next", "1")
		o.serve(map[string]any{"store_dir": dir})
		found, _ := filepath.Glob(filepath.Join(dir, "jetstream/grove-home-*"))
		if len(found) != 1 || filepath.Base(found[0]) != fmt.Sprint("grove-home-", stream.ID) {
			t.Errorf("the store has %q", found)
		}
		takes(t, declare(t, o.connect("ann"), "worker"), "created.red.next=1")
	})
}

func TestNewStreamGetsOnlyTheChangesThatItCanKeep(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		const writes, limit = 300, 128 << 10
		value := func(i int) string { return fmt.Sprintf("%04096d", i) }
		o := openTeams(t, map[string]any{"account_max_bytes": limit})
		o.write("/blue/early", "1")
		for i := range writes {
			o.write("/red/n", value(i))
		}
		for range 2 * writes { // so the search for the team's changes reaches the beginning of the change log
			o.write("/green", "1")
		}
		o.setStream("ann")
		o.setStream("ben")
		takes(t, declare(t, o.connect("ben"), "worker"), "created.blue=", "created.blue.early=1")

		conn := o.connect("ann")
		worker := declare(t, conn, "worker")
		stream, err := jetStream(t, conn).Stream(untilHang(t), "GROVE")
		if err != nil {
			t.Fatal(err)
		}
		info := stream.CachedInfo()
		kept, published := int(info.State.Msgs), int(info.State.LastSeq-info.Config.FirstSeq+1)
		if info.State.Bytes < limit-5000 || published > kept+kept/4 {
			t.Errorf("the stream has got %d messages, and keeps %d with %d bytes", published, kept, info.State.Bytes)
		}
		for i := writes - kept; i < writes; i++ {
			takes(t, worker, "changed.red.n="+value(i))
		}
	})
}

func TestNewStreamOfAQuietTeamHasItsChangesBetweenThoseOfABusyTeam(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		for _, name := range []string{"a", "b"} {
			o.write("/blue/"+name, "1")
			for range 6000 {
				o.write("/red/n", "1")
			}
		}
		o.setStream("ben")
		worker := declare(t, o.connect("ben"), "worker")
		o.write("/blue/c", "1")
		takes(t, worker, "created.blue=", "created.blue.a=1", "created.blue.b=1", "progress=", "created.blue.c=1")
	})
}

func TestTokenBeyondTheLimitOfStreamsIsToldWhy(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		for i := range access.MaxAccountStreams {
			who, err := o.node.LogIn(t.Context(), sdk.Credentials{Secret: o.tokenFor("ann", fmt.Sprint("/red/", i))})
			if err == nil {
				_, err = o.node.StreamOf(t.Context(), who, true)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		late := o.connect(o.tokenFor("ann", "/red"))
		if _, err := jetStream(t, late).Stream(untilHang(t), "GROVE"); err == nil || !strings.Contains(err.Error(), "ann has 16 streams") {
			t.Fatalf("got %v", err)
		}
		o.do(access.Request{Do: access.RemoveStream, Name: fmt.Sprint(o.do(access.Request{Do: access.ListStreams}).Streams[0].ID)})
		takes(t, declare(t, late, "worker"), "created.red=")
	})
}

func TestStatusNamesTheConsumersThatGetNothing(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{})
		o.addTeam("ann", "red")
		o.addTeam("ben", "blue")
		grant := []string{"feed", "read", "write", "streams", "as:frontend:nats"}
		o.adapter = start(t, o.node, grant, map[string]any{"store_dir": t.TempDir(), "listen": "127.0.0.1:0"})
		await(t, "adapter publishes", o.adapter.publishes)
		o.url, _ = o.adapter.Ready()
		ann, ben, token := o.connect("ann"), o.connect("ben"), o.connect(o.tokenFor("ann", "/red"))
		declare(t, ann, "space", "grove.*.red.>", "grove.gap")
		declare(t, ann, "all")
		declare(t, ann, "typo", "grove.app.>")
		declare(t, ann, "changed", "grove.*.a")
		declare(t, ann, "changed", "grove.*.b")
		declare(t, ann, "together", "grove.*.a")
		declare(t, ben, "together", "grove.*.a")
		declare(t, ann, "worker", "grove.*.a")
		declare(t, ben, "worker", "grove.*.b")
		declare(t, token, "fine", "grove.*.red.>", "grove.gap")
		declare(t, token, "outside", "grove.*.blue.>")
		unchecked, _ := jetstream.NewWithAPIPrefix(token, "$JS.HELD.home") // release 0.9.0 has accepted this consumer
		if _, err := unchecked.CreatePushConsumer(untilHang(t), "GROVE", jetstream.ConsumerConfig{Durable: "push", DeliverSubject: "mine"}); err != nil {
			t.Fatal(err)
		}
		await(t, "the replacement is noted", func() bool { return findings(t, ann)["worker"] != "" })
		want := map[string]string{"space": "asks for a space", "typo": "matches no subject", "worker": "another account replaced it"}
		check := func(conn *client.Conn) {
			t.Helper()
			if got := findings(t, conn); !maps.EqualFunc(got, want, strings.Contains) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		check(ben)
		check(o.connect(""))
		own := map[string]string{"outside": "grove.*.blue.> asks for nodes that the stream lacks", "push": "below _INBOX"}
		maps.Copy(want, own)
		want["all"], want["space"] = "misses your space /red", "run: grove stream set ann /"
		check(ann)
		want = own // a limited token learns nothing of the shared stream
		check(token)
		want = nil
		check(o.connect(o.tokenFor("ben", "/blue")))

		o.do(access.Request{Do: access.SetStream, Name: "ann", Paths: []string{"/"}})
		o.do(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{access.AdminRole}}) // so she still sees the shared stream
		unlimited, _ := o.addToken("ann", nil)
		if got := findings(t, o.connect(unlimited))["space"]; !strings.Contains(got, "has its own stream now") {
			t.Errorf("after she has followed the advice: %q", got)
		}
	})
}

func TestConsumerBehindTheStreamGetsAGap(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		for _, root := range []string{"open", "red"} {
			o := openTeams(t, map[string]any{"max_bytes": 256 << 10})
			conn := o.connect(map[string]string{"red": o.tokenFor("ann", "/red")}[root])
			plain := subscribe(t, conn, "grove.*."+root+".jobs.>")
			away, idle := declare(t, conn, "away", "grove.*."+root+".jobs.>"), declare(t, conn, "idle", "grove.*."+root+".rare")
			declare(t, conn, "deaf", "grove.created."+root+".jobs.>")
			o.write("/"+root+"/jobs/1", "")
			for range 40 { // the first gap is dropped too
				o.write("/"+root+"/filler", strings.Repeat("x", 16<<10))
			}
			o.write("/"+root+"/jobs/2", "")
			o.write("/"+root+"/rare", "")
			takes(t, idle, "created."+root+".rare=")
			gap := takes(t, away, "gap."+root+".jobs.%gap=")
			takes(t, away, "created."+root+".jobs.2=")
			hears(t, "a plain subscriber", plain, "grove.created."+root+".jobs.1=", "grove.created."+root+".jobs.2=")
			want := map[string]string{"away": "got a gap: its program must read the nodes again", "deaf": "its filters hide the gap"}
			if got := findings(t, conn); !maps.EqualFunc(got, want, strings.Contains) || gap.Headers().Get("Grove-Gap-Consumers") != "away" {
				t.Errorf("in /%s the findings are %q, and the gap has %v", root, got, gap.Headers())
			}
			key := map[string]string{"open": "raise nats.max_bytes", "red": "raise nats.account_max_bytes"}[root]
			if got := findings(t, conn)["away"]; !strings.Contains(got, key) {
				t.Errorf("in /%s the remedy is %q", root, got)
			}
		}
	})
}

func TestPublisherCarriesOneTeamToAnExternalServer(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o, url, file := openWithoutTeams(t, feed.Limits{}), startServer(t, nil).ClientURL(), filepath.Join(t.TempDir(), "token")
		o.addTeam("ann", "red")
		o.addTeam("ben", "blue")
		renew := func() (id string) {
			token, id := o.addToken("ann", &access.Limit{Grants: readsOf("/red")})
			if err := os.WriteFile(file, []byte("\ufeff"+token+"\r\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			return id
		}
		first := renew()
		a := start(t, o.node, []string{"feed", "read"}, map[string]any{"url": url, "token": file})
		await(t, "adapter publishes", a.publishes)
		worker := declare(t, connect(t, url), "worker")
		o.write("/blue/a", "other")
		o.write("/open", "public")
		o.write("/red/a", "1")
		takes(t, worker, "created.red=", "created.red.a=1")
		o.do(access.Request{Do: access.RevokeToken, Name: first})
		o.write("/red/a", "2")
		await(t, "the adapter names the token", func() bool {
			_, err := a.Ready()
			return err != nil && strings.Contains(err.Error(), file)
		})
		renew()
		takes(t, worker, "changed.red.a=2")
	})
}

// openTeamsWithStreams is openTeams with nats.account_streams as 'grove init' sets it, and with a provider.
func openTeamsWithStreams(t *testing.T, settings map[string]any) *teams {
	t.Helper()
	return openTeamsWithSetting(t, "auto", settings)
}

func openTeamsWithSetting(t *testing.T, accountStreams string, settings map[string]any) *teams {
	t.Helper()
	o := teamsOf(t, openConfigured(t, core.Config{
		ID: "n1", Dir: t.TempDir(), PeerListener: simtest.Listen(t), MaxTimeout: time.Hour, Disk: disktest.New(), SegmentSize: 1 << 20,
		AccountStreams: accountStreams,
		VerifyToken: func(_ context.Context, token string) (core.ProviderUser, error) {
			user := core.ProviderUser{Name: "idp:pat", Expires: time.Now().Add(time.Hour)}
			for space := range strings.SplitSeq(strings.Split(token, ".")[1], "-") {
				user.Roles = append(user.Roles, access.OwnerRole(space))
			}
			return user, nil
		},
	}))
	o.addTeam("ann", "red")
	o.addTeam("ben", "blue")
	o.serve(settings)
	return o
}

// connectByProvider logs in with a new token of the provider, whose user owns some spaces.
func (o *teams) connectByProvider(number int, spaces ...string) *client.Conn {
	return o.connect("", client.Token(fmt.Sprintf("eyJ%d.%s.signature", number, strings.Join(spaces, "-"))))
}

func TestEveryLoginGetsItsSpacesAndItsOwnConsumers(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeamsWithStreams(t, nil)
		o.do(access.Request{Do: access.AddAccount, Name: "root", Roles: []string{access.AdminRole}})
		bensToken, _ := o.addToken("ben", nil)
		rootsToken, _ := o.addToken("root", nil)
		ann, ben, root, pat := o.connect("ann"), o.connect(bensToken), o.connect(rootsToken), o.connectByProvider(1, "blue")
		pushed := subscribe(t, ann, "_INBOX.pushed")
		declare(t, o.connect(""), "stray", "grove.*.red.>")
		if got := findings(t, root); got["stray"] == "" {
			t.Errorf("an administrator learns nothing about the shared stream: %v", got)
		}
		if list := o.do(access.Request{Do: access.ListStreams}).Streams; len(list) > 0 {
			t.Fatalf("logins that have not used JetStream have the streams %v", list)
		}
		const filter = "grove.created.*.a"
		push := jetstream.ConsumerConfig{Durable: "push", DeliverSubject: "_INBOX.pushed", FilterSubject: filter}
		if _, err := jetStream(t, ann).CreatePushConsumer(untilHang(t), "GROVE", push); err != nil {
			t.Fatal(err)
		}
		anns, bens := declare(t, ann, "worker", filter), declare(t, ben, "worker", filter)
		roots, pats := declare(t, root, "worker", filter), declare(t, pat, "worker", filter)
		o.write("/red/a", "r")
		o.write("/blue/a", "b")
		o.write("/open/a", "o")
		takes(t, anns, "created.red.a=r", "created.open.a=o")
		hears(t, "the push consumer", pushed, "grove.created.red.a=r", "grove.created.open.a=o")
		takes(t, bens, "created.blue.a=b", "created.open.a=o")
		takes(t, pats, "created.blue.a=b", "created.open.a=o")
		takes(t, roots, "created.red.a=r", "created.blue.a=b", "created.open.a=o")

		later := declare(t, ann, "later", "grove.snapshot", "grove.*.green.>")
		o.do(access.Request{Do: access.AddSpace, Name: "green", Path: "/green"})
		o.do(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{"green.owner"}})
		takes(t, later, "gap.green.%gap=", "snapshot=")
		o.write("/green/a", "g")
		takes(t, later, "created.green.a=g")
	})
}

func TestWorkerKeepsItsPlaceWhenItsTokenMayReadMore(t *testing.T) {
	for _, byProvider := range []bool{false, true} {
		t.Run(fmt.Sprint("provider=", byProvider), func(t *testing.T) {
			natstest.Run(t, func(t *testing.T) {
				o := openTeamsWithStreams(t, nil)
				o.do(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{"blue.owner"}})
				filters := []string{"grove.created.*.*", "grove.snapshot.*.*", "grove.gap"}
				token := o.tokenFor("ann", "/red")
				connectNarrow := func() *client.Conn { return o.connect(token) }
				wide := o.connect(o.tokenFor("ann", "/red", "/blue"))
				if byProvider {
					connectNarrow = func() *client.Conn { return o.connectByProvider(1, "red") }
					wide = o.connectByProvider(2, "red", "blue")
				}
				o.write("/blue/old", "b1")
				o.write("/red/done", "r1")
				o.write("/red/unread", "r2")
				narrow := connectNarrow()
				takes(t, declare(t, narrow, "worker", filters...), "created.red.done=r1")
				if !byProvider {
					id := o.do(access.Request{Do: access.ListStreams}).Streams[0].ID
					o.do(access.Request{Do: access.ExtendStream, Name: fmt.Sprint(id), Paths: []string{"/blue"}})
				}
				worker := declare(t, wide, "worker", filters...)
				await(t, "the narrower token is disconnected", narrow.IsClosed)
				keepsValues(t, wide, "r1", "r2")
				takes(t, worker, "created.red.unread=r2", "gap=", "snapshot.blue.old=b1")
				o.write("/blue/new", "b2")
				takes(t, worker, "created.blue.new=b2")
				_, err := jetStream(t, connectNarrow()).Stream(untilHang(t), "GROVE")
				if err == nil || !strings.Contains(err.Error(), "use a new token") {
					t.Errorf("the narrower token gets %v", err)
				}
			})
		})
	}
}

func TestLoginWithItsOwnStreamReachesTheBucket(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeamsWithStreams(t, map[string]any{"kv": "tree"})
		const keys = 6
		large := strings.Repeat("x", 600_000) // so a watcher must answer NATS' flow control
		for i := range keys {
			o.write(fmt.Sprint("/large/", i), large)
		}
		ann := o.connect("ann", client.CustomInboxPrefix("_GROVE_PUSH"))
		var bucket jetstream.KeyValue
		await(t, "the bucket has the last node", func() bool {
			var err error
			bucket, err = jetStream(t, ann).KeyValue(untilHang(t), "tree")
			if err == nil {
				_, err = bucket.Get(untilHang(t), fmt.Sprint("large.", keys-1))
			}
			return err == nil
		})
		for streams := range 2 { // before and after the login has its stream
			watcher, err := bucket.Watch(untilHang(t), "large.*")
			if err != nil {
				t.Fatal(err)
			}
			for range keys {
				if entry := <-watcher.Updates(); entry == nil || string(entry.Value()) != large {
					t.Fatalf("with %d streams, a watcher lacks a value", streams)
				}
			}
			if list := o.do(access.Request{Do: access.ListStreams}).Streams; len(list) != streams || watcher.Stop() != nil {
				t.Errorf("got %v, want %d streams and a watcher that stops", list, streams)
			}
			takes(t, declare(t, ann, fmt.Sprint("worker", streams), "grove.*.red"), "created.red=")
		}
		_, err := ann.Request("$JS.HELD.bucket.STREAM.INFO.GROVE", nil, time.Second)
		if err == nil {
			t.Error("the way to the bucket leads to the shared stream")
		}
		_, err = jetStream(t, o.connect(o.tokenFor("ann", "/red"))).KeyValue(untilHang(t), "tree")
		if !errors.Is(err, jetstream.ErrBucketNotFound) {
			t.Errorf("a token for a subtree asks for the bucket: %v", err)
		}
	})
}

func TestOwnStreamOpensNoBucketWithPrivateData(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeamsWithStreams(t, map[string]any{"kv": "tree", "data": "all", "users": []string{"reader:secret"}})
		o.do(access.Request{Do: access.ChangeAccount, Name: "ben", Roles: []string{access.AdminRole}})
		admin := jetStream(t, o.connect("ben"))
		await(t, "an administrator reaches the bucket", func() bool {
			_, err := admin.KeyValue(untilHang(t), "tree")
			return err == nil
		})
		_, err := jetStream(t, o.connect("ann")).KeyValue(untilHang(t), "tree")
		if !errors.Is(err, jetstream.ErrBucketNotFound) {
			t.Errorf("another account asks for the bucket: %v", err)
		}
	})
}

func TestServiceAccountStoresNoPublicWrites(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeamsWithStreams(t, nil)
		hash, err := hashed()
		if err != nil {
			t.Fatal(err)
		}
		o.do(access.Request{Do: access.AddAccount, Name: "red.web", Service: true, Password: hash, Roles: []string{"red.owner"}})
		o.write("/open", "public")
		o.write("/red/a", "r")
		keepsValues(t, o.connect("red.web"), "r")
		keepsValues(t, o.connect("ann"), "public", "r")
	})
}

func TestStreamsOfSpacesStoreNoPublicWritesAndGetLaterSpaces(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeamsWithSetting(t, "spaces", nil)
		o.do(access.Request{Do: access.AddAccount, Name: "nora"})
		norasToken, _ := o.addToken("nora", nil)
		o.write("/open", "public")
		o.write("/red/a", "r")
		ann := o.connect("ann")
		keepsValues(t, ann, "r")
		keepsValues(t, o.connectByProvider(1, "red"), "r")
		keepsValues(t, o.connect(norasToken), "public") // she has no space

		pat := o.connectByProvider(2, "blue", "red")
		keepsValues(t, pat, "r")
		o.do(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{"blue.owner"}})
		<-time.After(20 * time.Second)
		o.write("/blue/a", "b")
		for _, conn := range []*client.Conn{ann, pat} {
			stream, err := jetStream(t, conn).Stream(untilHang(t), "GROVE")
			if err != nil {
				t.Fatal(err)
			}
			has := func(subject string) bool {
				_, err := stream.GetLastMsgForSubject(untilHang(t), subject)
				return err == nil
			}
			await(t, "the stream has the later space", func() bool { return has("grove.created.blue.a") })
			if has("grove.*.open") {
				t.Error("the stream has the public node")
			}
		}
	})
}

func TestMetricsNameStreamsThatStoreWhatNoConsumerAsksFor(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeamsWithStreams(t, nil)
		check := func(want ...string) {
			t.Helper()
			<-time.After(40 * time.Second)
			var got []string
			for _, m := range o.adapter.Metrics() {
				if m.Name == "nats_consumers_unwanted_ratio" && m.Value >= 0.75 {
					got = append(got, m.Labels["account"])
				}
			}
			if !slices.Equal(got, want) {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
		declare(t, o.connect("ann"), "worker", "grove.*.red.>", "grove.gap")
		declare(t, o.connect("ben"), "worker", "grove.*.blue.>")
		for i := range 1100 {
			o.write(fmt.Sprint("/open/", i%10), "public")
			if i == 100 {
				check()
			}
		}
		check("ann", "ben")
		declare(t, o.connect("ben"), "public", "grove.*.open.>")
		check("ann")
		o.do(access.Request{Do: access.SetStream, Name: "ann"})
		check()
	})
}

func TestDamagedMessagesOfTwoTeamsGiveBothAGap(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		dir, spaces := t.TempDir(), map[string]string{"ann": "red", "ben": "blue"}
		o := openTeams(t, map[string]any{"store_dir": dir, "listen": nats.ReserveAddress(t)})
		var blocks []string
		for account, space := range spaces {
			pattern := filepath.Join(dir, fmt.Sprint("jetstream/grove-home-", o.setStream(account).ID), "streams/GROVE/msgs/*.blk")
			o.write("/"+space+"/a", "the value")
			o.write("/"+space+"/b", "end")
			keepsValues(t, o.connect(account), "the value", "end")
			files, _ := filepath.Glob(pattern) // fails only for a wrong pattern
			blocks = append(blocks, files[len(files)-1])
			declare(t, o.connect(account), "worker", "grove.gap", "grove.created."+space+".a") // not while the gap is noted: see INTERNALS.md
		}
		ann := o.connect("ann")
		for _, block := range blocks {
			stored, err := os.ReadFile(block)
			if err != nil {
				t.Fatal(err)
			}
			file, err := os.OpenFile(block, os.O_WRONLY, 0)
			if err == nil {
				_, err = file.WriteAt([]byte("X"), int64(bytes.Index(stored, []byte("the value"))))
			}
			if err := errors.Join(err, file.Close()); err != nil {
				t.Fatal(err)
			}
		}
		await(t, "the server restarts", ann.IsClosed)
		await(t, "the repair is done", func() bool { return o.adapter.Warning() != "" && o.adapter.publishes() })
		for account, space := range spaces {
			created := "created." + space + ".a"
			takes(t, declare(t, o.connect(account), "worker", "grove.gap", "grove."+created), created+"=the value", "gap=")
		}
		o.write("/open", "")
		takes(t, declare(t, o.connect(""), "worker", "grove.gap", "grove.*.open"), "created.open=")
	})
}

// backUp returns a backup of the server, as a restore writes it.
func (o *teams) backUp() disk.Backup {
	ask := func(request core.BackupRequest) core.BackupReply {
		reply, err := core.ParseBackupReply(string(o.super.do(sdk.Op{Kind: sdk.OpReconfig, Members: new(request.Reshape())}).Result.Data))
		if err != nil || reply.Error != "" {
			o.t.Fatal(err, reply.Error)
		}
		return reply
	}
	var stored []byte
	head := ask(core.BackupRequest{Do: "begin"})
	for part := head; !part.End; stored = append(stored, part.Data...) {
		part = ask(core.BackupRequest{Do: "read", ID: head.ID})
	}
	state, err := disk.DecompressSnapshot(bytes.NewReader(stored))
	if err != nil {
		o.t.Fatal(err)
	}
	backup, err := core.MarkRestored(disk.Backup{
		Snapshot: state, Index: head.Index, Term: head.Term, Name: "the backup", Entries: func(func(disk.Stored, error) bool) {},
	})
	if err != nil {
		o.t.Fatal(err)
	}
	return backup
}

// restoreTeams starts a server from a backup, in a new folder and without NATS.
func restoreTeams(t *testing.T, backup disk.Backup) *teams {
	return restoreTeamsWithSetting(t, backup, "")
}

func restoreTeamsWithSetting(t *testing.T, backup disk.Backup, accountStreams string) *teams {
	peer := simtest.Listen(t)
	config := core.Config{ID: "n1", Dir: t.TempDir(), PeerListener: peer, MaxTimeout: time.Hour, AccountStreams: accountStreams}
	config.Members = []cluster.Member{{ID: "n1", Addr: peer.Addr().String()}}
	if err := disk.Create(config.Dir, config.Members, backup); err != nil {
		t.Fatal(err)
	}
	return teamsOf(t, openConfigured(t, config))
}

// There are more streams than may read a snapshot at once.
func TestStreamsBeginAgainAfterARestore(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.setStream("ann")
		o.setStream("ben")
		logins := map[string]string{"red": "ann", "blue": "ben"}
		for _, name := range []string{"x", "y", "z"} {
			logins["red."+name] = o.tokenFor("ann", "/red/"+name)
		}
		nodeOf := func(root string) string { return "/" + strings.ReplaceAll(root, ".", "/") + "/a" }
		for root, login := range logins {
			o.write(nodeOf(root), "saved")
			takes(t, declare(t, o.connect(login), "worker", "grove.*."+root+".a"), "created."+root+".a=saved")
		}
		backup := o.backUp()
		o.write("/red/a", "lost")
		o.adapter.stop()

		o = restoreTeams(t, backup)
		o.serve(nil)
		for root, login := range logins {
			worker := declare(t, o.connect(login), "worker", "grove.gap", "grove.snapshot", "grove.*."+root+".a")
			takes(t, worker, "gap=", "snapshot."+root+".a=saved", "snapshot=")
			o.write(nodeOf(root), "new")
			takes(t, worker, "changed."+root+".a=new")
		}
		keepsValues(t, o.connect("ben"), "saved", "new")
		if warning := o.adapter.Warning(); warning != "" {
			t.Error(warning)
		}
	})
}
