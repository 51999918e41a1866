package nats_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	client "github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// These are the stories of clients that follow without an account.

// atEachServer runs a story at the embedded server and at an external one, each with and without JetStream.
func atEachServer(t *testing.T, settings map[string]any, story func(t *testing.T, o *teams)) {
	for _, external := range []bool{false, true} {
		for _, jetStream := range []bool{true, false} {
			natstest.Subtest(t, fmt.Sprintf("external=%v,jetstream=%v", external, jetStream), func(t *testing.T) {
				settings["jetstream"] = jetStream
				o := openWithoutTeams(t, feed.Limits{})
				o.addTeam("ann", "red")
				if external {
					ns := startServer(t, func(options *server.Options) { options.JetStream = jetStream })
					o.url = serving(t, o.node, ns, settings).ConnectedUrl()
					delete(settings, "url")
				} else {
					o.serve(settings)
				}
				story(t, o)
			})
		}
	}
}

func (p changePage) is(t *testing.T, what string, want ...string) {
	t.Helper()
	if got := p.lines(); p.Error.Code != sdk.OK || !slices.Equal(got, want) {
		t.Errorf("%s: %q up to %s (current: %t) %+v, want %q", what, got, p.After, p.Current, p.Error, want)
	}
}

func TestFollowWithoutAnAccountShowsWhatTheSharedStreamShows(t *testing.T) {
	settings := map[string]any{"paths": []string{"/open/**", "/red/**"}, "kinds": []string{"created", "changed"}}
	atEachServer(t, settings, func(t *testing.T, o *teams) {
		conn := o.connect("")
		o.write("/open", "")
		request := continuation(t, conn, "/")
		o.write("/open/a", "1")
		o.write("/red/a", "of the team")
		o.write("/unpublished", "1")
		o.super.do(sdk.Op{Kind: sdk.OpCreate, Path: "/open/key", Data: []byte("secret"), ACL: forStranger})
		o.write("/open/late", "closed later")
		o.super.do(sdk.Op{Kind: sdk.OpSetACL, Path: "/open/late", ACL: forStranger})
		o.super.do(sdk.Op{Kind: sdk.OpDelete, Path: "/open/a"})
		want := []string{"grove.created.open.a=1", "grove.created.open.key=", "grove.created.open.late="}
		p := follow(t, conn, "%s}", request)
		p.is(t, "a copy", want...)
		if !p.Current || p.Messages[1].Headers["Grove-Withheld"] != "true" {
			t.Errorf("the copy gets %+v", p)
		}
		follow(t, conn, `{"after":0,"subject":"grove.*.*.*"}`).is(t, "a reader of all changes", want...)
	})
}

func TestCopyWithoutAnAccountGetsAGapOnlyForSpacesInItsSubtree(t *testing.T) {
	atEachServer(t, map[string]any{}, func(t *testing.T, o *teams) {
		conn := o.connect("")
		o.write("/open", "")
		o.write("/green", "public")
		beside, above := continuation(t, conn, "/open"), continuation(t, conn, "/")
		o.do(access.Request{Do: access.AddSpace, Name: "green", Path: "/green"})
		natstest.Settle() // a snapshot is refused while the adapter learns of the space
		hidden := continuation(t, conn, "/")
		o.write("/green", "of the team")
		o.write("/open", "1")
		follow(t, conn, "%s}", above).is(t, "a copy that has the new space", "grove.gap=")
		follow(t, conn, "%s}", hidden).is(t, "a newer copy", "grove.changed.open=1")
		o.do(access.Request{Do: access.RemoveSpace, Name: "green", Force: true})
		natstest.Settle() // until the adapter has learned of the removal, a copy can get an empty page and must ask again
		follow(t, conn, "%s}", hidden).is(t, "a copy that lacks the former space", "grove.gap=")
		follow(t, conn, "%s}", above).is(t, "a copy that has missed the whole life of the space", "grove.gap=")
		follow(t, conn, "%s}", beside).is(t, "a copy of another subtree", "grove.changed.open=1")
	})
}

func TestHundredsOfCopiesWithoutAnAccountLeaveTheStreamAtRest(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, map[string]any{"rest": true})
		o.write("/open", "0")
		conn := o.connect("")
		if p := askPage(t, conn, snapshotSubject, `{"path":"/open"}`); p.Sequence != 1 || len(p.Subjects) == 0 {
			t.Errorf("a reader of the stream gets %+v", p)
		}
		request, replies := continuation(t, conn, "/open"), subscribe(t, conn, "replies")
		const copies = 500
		for range copies {
			if err := conn.PublishRequest("grove-service.follow", "replies", []byte(request+`,"wait_ms":30000}`)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Second)
		o.write("/open", "1")
		for i := range copies {
			if reply := string(heard(t, replies).Data); !strings.Contains(reply, `"body":"1"`) {
				t.Fatalf("copy %d gets %s", i, reply)
			}
		}
		if status, _ := ask(t, conn, "grove-service.status", ""); status["resting"] != true {
			t.Errorf("the stream does not rest: %v", status)
		}
	})
}

func TestFollowAtAnExternalServerHasTheRightsOfTheToken(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		c := openCarrier(t)
		red := []access.Grant{{Path: "/red", Perms: access.Perms(sdk.PermRead)}}
		c.renew(red)
		c.start(c.file, true)
		conn := connect(t, c.url)
		request := continuation(t, conn, "/")
		c.super.do(sdk.Op{Kind: sdk.OpSetData, Path: "/zookeeper/config"})
		for _, path := range []string{"/open", "/blue/a", "/red/a"} {
			c.write(path, "1")
		}
		follow(t, conn, "%s}", request).is(t, "the first token", "grove.created.red.a=1")
		c.do(access.Request{Do: access.RevokeToken, Name: c.tokenID})
		c.tokenID = ""
		natstest.Settle()
		if p := follow(t, conn, "%s}", request); p.Error.Code != sdk.CodeConnectionLoss {
			t.Errorf("without a token, a copy gets %+v", p)
		}
		if p := askPage(t, conn, snapshotSubject, `{"path":"/"}`); p.Error.Code != sdk.CodeConnectionLoss {
			t.Errorf("without a token, a request for a snapshot gets %+v", p)
		}
		c.renew(red)
		time.Sleep(time.Minute)
		follow(t, conn, "%s}", request).is(t, "the next token", "grove.created.red.a=1")
		c.take("ann", "red.owner")
		follow(t, conn, "%s}", request).is(t, "a token that has lost its role", "grove.gap=")
		follow(t, conn, `{"after":0}`).is(t, "a reader of all changes then")
	})
}

// The server takes messages of 100 kB. JSON makes six bytes of a control character.
func TestPagesFitIntoTheMessagesOfAnExternalServer(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node := openNode(t, feed.Limits{})
		w := openWriter(t, node)
		conn := serving(t, node, startServer(t, func(o *server.Options) { o.MaxPayload = 100_000 }), map[string]any{"jetstream": false})
		after := follow(t, conn, "{}").After
		for i := range 5 {
			w.create(fmt.Sprint("/", i), strings.Repeat("x", 30_000))
		}
		w.create("/control", strings.Repeat("\x01", 60_000))
		w.create("/large", strings.Repeat("x", 200_000))
		w.create("/"+strings.Repeat("<", 16_000), strings.Repeat("x", 30_000))
		var got []string
		for len(got) < 8 {
			p := follow(t, conn, `{"after":%q}`, after)
			if len(p.Messages) == 0 {
				t.Fatalf("after %q: %+v", got, p)
			}
			for _, m := range p.Messages {
				got = append(got, m.Headers["Grove-Kind"]+m.Headers["Grove-Path"]+" "+m.Headers["Grove-Truncated"])
			}
			after = p.After
		}
		want := []string{"created/0 ", "created/1 ", "created/2 ", "created/3 ", "created/4 ", "created/control ", "created/large true", "skipped "}
		if !slices.Equal(got, want) {
			t.Errorf("got %.30q, want %q", got, want)
		}
	})
}

// The reply has the publisher's permissions, so a client could forge a change with it.
func TestFollowAnswersOnNoSubjectOfGroveOrNATS(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		conn := serving(t, openNode(t, feed.Limits{}), startServer(t, nil), map[string]any{})
		replies := subscribe(t, conn, "*.created.a")
		for _, reply := range []string{"grove.created.a", "$KV.created.a", "other.created.a"} {
			if err := conn.PublishRequest("grove-service.follow", reply, []byte("{}")); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
		}
		if first := heard(t, replies); first.Subject != "other.created.a" {
			t.Errorf("the publisher has answered on %s", first.Subject)
		}
		if p := follow(t, conn, `{"subject":"paris.>"}`); p.Error.Code != sdk.CodeBadArguments {
			t.Errorf("a request for the subjects of another cluster gets %+v", p)
		}
	})
}

// troubledMember is a member that can be behind the others, or in an outage.
type troubledMember struct {
	lagging
	catchesUp atomic.Bool // Sync ends the lag
	outages   sdk.OutageSignal
}

func (m *troubledMember) Sync(context.Context) error {
	m.behind.Store(m.behind.Load() && !m.catchesUp.Load())
	return nil
}

func (m *troubledMember) AwaitOutage(ctx context.Context, known sdk.Outage) (sdk.Outage, error) {
	return m.outages.Await(ctx, func(o sdk.Outage) bool { return o != known })
}

func troubled(node *core.Node) *troubledMember { return &troubledMember{lagging: lagging{Node: node}} }

func TestMemberThatIsBehindOrInAnOutageGivesACopyNoPage(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		member := troubled(openNode(t, feed.Limits{}))
		w := openWriter(t, member.Node)
		w.create("/app", "")
		conn := serving(t, member, startServer(t, nil), map[string]any{"jetstream": false})
		request := continuation(t, conn, "/app")
		member.behind.Store(true)
		if p := follow(t, conn, "%s}", request); !strings.Contains(p.Error.Text, "has not reached zxid") {
			t.Errorf("behind: %+v", p)
		}
		member.catchesUp.Store(true)
		follow(t, conn, "%s}", request).is(t, "a member that soon catches up")

		began := time.Now()
		time.AfterFunc(time.Second, func() { member.outages.Set(sdk.OutageCutOff) })
		if p := follow(t, conn, `%s,"wait_ms":30000}`, request); p.Error.Code != sdk.CodeConnectionLoss || time.Since(began) > 2*time.Second {
			t.Errorf("the request that waits gets %+v after %v", p, time.Since(began))
		}
		natstest.Settle()
		if _, err := conn.Request("grove-service.follow", nil, patience); err != client.ErrNoResponders {
			t.Errorf("the member still takes requests: %v", err)
		}
		member.outages.Set(sdk.NoOutage)
		w.create("/app/a", "1")
		natstest.Settle()
		follow(t, conn, "%s}", request).is(t, "after the outage", "grove.created.app.a=1")
	})
}

func TestSnapshotNeedsNoStream(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		w := openWriter(t, node)
		w.create("/app", "1")
		conn := serving(t, node, ns, map[string]any{})
		stream(t, ns.ClientURL(), 1)
		natstest.Settle()
		if err := ns.DisableJetStream(); err != nil {
			t.Fatal(err)
		}
		c := keepCopy(t, conn, "/app")
		c.shows("/app=1")
		w.create("/app/a", "2")
		c.shows("/app=1 /app/a=2")
	})
}
