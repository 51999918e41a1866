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
	"testing/synctest"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Each subscriber gets what its login may read, on the usual subjects.
func TestSubscribersGetWhatTheirAccountsMayRead(t *testing.T) {
	for name, settings := range map[string]map[string]any{"with a stream": nil, "plain": {"jetstream": false, "service": ""}} {
		natstest.Subtest(t, name, func(t *testing.T) {
			o := openTeams(t, settings)
			token, _ := o.addToken("ann", &access.Limit{Grants: []access.Grant{{Path: "/red/some", Perms: access.Perms(sdk.PermRead)}}})
			ann, limited := subscribe(t, o.connect("ann"), "grove.>"), subscribe(t, o.connect(token), "grove.>")
			ben, guest := subscribe(t, o.connect("ben"), ">"), subscribe(t, o.connect(""), "grove.*.*")
			token, _ = o.addToken("ann", nil)
			workers := o.connect(token) // the only subscription of this login is in a queue group
			worker, err := workers.QueueSubscribeSync("grove.*.red.some", "workers")
			if err = errors.Join(err, workers.FlushTimeout(patience)); err != nil {
				t.Fatal(err)
			}
			o.write("/red/plan", "of ann")
			o.write("/blue/plan", "of ben")
			o.super.do(sdk.Op{Kind: sdk.OpCreate, Path: "/private", Data: []byte("for ann"), ACL: nobody})
			o.write("/red/some", "part")
			o.write("/open", "all")
			hears(t, "ann", ann, "grove.created.red.plan=of ann", "grove.created.private=for ann", "grove.created.red.some=part", "grove.created.open=all")
			hears(t, "her token", limited, "grove.created.red.some=part")
			hears(t, "her worker", worker, "grove.created.red.some=part")
			hears(t, "a guest", guest, "grove.created.private=", "grove.created.open=all")
			var changes []string // ben also hears JetStream's events
			for !slices.Contains(changes, "grove.created.open") {
				if msg := heard(t, ben); strings.HasPrefix(msg.Subject, "grove.") {
					changes = append(changes, msg.Subject)
				}
			}
			if !slices.Equal(changes, []string{"grove.created.blue.plan", "grove.created.open"}) {
				t.Errorf("ben hears %q", changes)
			}
		})
	}
}

// The replies to an account reach no other client, and its clients cannot forge changes or alter the stream.
func TestAccountsHaveTheirOwnInboxes(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, map[string]any{"requests": true})
		o.write("/red/plan", "secret")
		ann := o.connect("ann", client.ErrorHandler(func(*client.Conn, *client.Subscription, error) {}))
		others := []*client.Subscription{subscribe(t, o.connect("ben"), ">"), subscribe(t, o.connect(""), ">")}
		got, _ := ask(t, ann, "grove-service.get", `{"path":"/red/plan"}`)
		all := fmt.Sprint(got, askPage(t, ann, snapshotSubject, `{"path":"/red"}`), follow(t, ann, `{"after":0}`))
		if strings.Count(all, "secret") != 3 {
			t.Errorf("ann gets %s", all)
		}
		o.write("/end", "")
		for _, sub := range others {
			for msg := heard(t, sub); msg.Subject != "grove.created.end"; msg = heard(t, sub) {
				if text := msg.Subject + string(msg.Data); strings.Contains(text, "secret") || strings.Contains(text, "plan") {
					t.Errorf("another client hears %s", text)
				}
			}
		}
		for _, subject := range []string{"grove.changed.red.plan", "$JS.API.STREAM.PURGE.GROVE"} {
			if err := errors.Join(ann.Publish(subject, nil), ann.FlushTimeout(patience), ann.LastError()); !strings.Contains(fmt.Sprint(err), subject) {
				t.Errorf("%s: %v", subject, err)
			}
		}
	})
}

// Accounts, tokens and the users of the settings log in side by side.
func TestLoginsOfAccountsAndUsers(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, map[string]any{"users": []string{"ann:for NATS", "cat:purr"}})
		token, _ := o.addToken("ben", nil)
		for name, c := range map[string]struct {
			login client.Option
			want  string
		}{
			"a password":                  {client.UserInfo("ben", password), "account"},
			"a token":                     {client.Token(token), "account"},
			"a token as the password":     {client.UserInfo("ben", token), "account"},
			"an account named as a user":  {client.UserInfo("ann", password), "account"},
			"a user named as an account":  {client.UserInfo("ann", "for NATS"), "user"},
			"a user":                      {client.UserInfo("cat", "purr"), "user"},
			"a wrong password":            {client.UserInfo("ben", "wrong"), "refused"},
			"no password":                 {client.UserInfo("ben", ""), "refused"},
			"an unknown name":             {client.UserInfo("dan", password), "refused"},
			"a wrong token":               {client.Token("wrong"), "refused"},
			"the token of another person": {client.UserInfo("ann", token), "refused"},
			"no login":                    {client.Name("guest"), "refused"},
		} {
			got := "refused"
			conn, err := natstest.Connect(o.url, c.login, client.Timeout(patience))
			if err == nil {
				got = "account"
				if reply, _ := ask(t, conn, snapshotSubject, `{"path":"/"}`); reply["stream"] != nil { // only without an account
					got = "user"
				}
				conn.Close()
			}
			if got != c.want || err != nil && !errors.Is(err, client.ErrAuthorization) {
				t.Errorf("%s: %s (%v), want %s", name, got, err, c.want)
			}
		}
		first := fmt.Sprintf(`CONNECT {"verbose":false,"auth_token":%q}`, token) + "\r\n"
		second := `CONNECT {"user":"cat","pass":"purr","auth_token":""}` + "\r\nPING\r\n"
		if got := firstAnswer(t, strings.TrimPrefix(o.url, "nats://"), first+second); got == "PONG" {
			t.Error("a client of an account has logged in again as a user")
		}
	})
}

func TestLinkedAddressLogsInAClientThatSendsNoLogin(t *testing.T) {
	natstest.Subtest(t, "with users", func(t *testing.T) { logInByAddress(t, openTeams(t, map[string]any{"users": []string{"cat:purr"}})) })
	natstest.Subtest(t, "open", func(t *testing.T) { logInByAddress(t, openTeams(t, nil)) })
}

func logInByAddress(t *testing.T, o *teams) {
	address := []sdk.Identity{{Scheme: "ip", ID: "127.0.0.1"}}
	o.do(access.Request{Do: access.ChangeAccount, Name: "ann", Identities: address})
	app, err := natstest.Connect(o.url, client.Timeout(patience), client.NoReconnect())
	if err != nil {
		t.Fatal(err)
	}
	defer app.Close()
	ofApp, ofBen := subscribe(t, app, "grove.>"), subscribe(t, o.connect("ben"), "grove.>")
	o.write("/red/a", "1")
	o.write("/blue/a", "2")
	hears(t, "the client without a login", ofApp, "grove.created.red.a=1")
	hears(t, "ben at the same address", ofBen, "grove.created.blue.a=2")
	if _, err := natstest.Connect(o.url, client.UserInfo("ben", "wrong"), client.Timeout(patience)); !errors.Is(err, client.ErrAuthorization) {
		t.Errorf("a wrong password: %v", err)
	}
	o.do(access.Request{Do: access.ChangeAccount, Name: "ann", RemoveIdentities: address})
	await(t, "the connection ends with the link", app.IsClosed)
}

// A connection loses a subtree with its role, and ends with its login. Those of other logins stay open.
func TestRevocationReachesSubscribers(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		token, id := o.addToken("ann", nil)
		ann, byToken, ben := o.connect("ann"), o.connect(token), o.connect("ben")
		sub := subscribe(t, ann, "grove.>")
		o.write("/red/a", "1")
		hears(t, "ann", sub, "grove.created.red.a=1")

		o.do(access.Request{Do: access.RevokeToken, Name: id})
		await(t, "the token's connection ends", byToken.IsClosed)
		o.do(access.Request{Do: access.ChangeAccount, Name: "ann", RemoveRoles: []string{"red.owner"}, Roles: []string{"blue.owner"}})
		if msg := heard(t, sub); msg.Subject != "grove.gap" {
			t.Errorf("after the change of her roles, ann hears %s", msg.Subject)
		}
		o.write("/red/a", "2")
		o.write("/blue/a", "3")
		hears(t, "ann with another role", sub, "grove.created.blue.a=3")
		if got := follow(t, ann, `{"after":0,"subject":"grove.*.red.>"}`).lines(); got != nil {
			t.Errorf("ann still reads %q", got)
		}

		hash, err := access.HashPassword("ann", "a new password", false)
		if err != nil {
			t.Fatal(err)
		}
		o.do(access.Request{Do: access.ChangeAccount, Name: "ann", Password: hash})
		await(t, "the old password's connection ends", ann.IsClosed)
		if _, err := natstest.Connect(o.url, client.UserInfo("ann", password), client.Timeout(patience)); !errors.Is(err, client.ErrAuthorization) {
			t.Errorf("the old password: %v", err)
		}
		if err := ben.FlushTimeout(patience); err != nil {
			t.Errorf("ben: %v", err)
		}
		o.do(access.Request{Do: access.RemoveAccount, Name: "ben"})
		await(t, "the removed account's connection ends", ben.IsClosed)
	})
}

// A client that asks again with the place in each reply gets every change once, also across connections and within a
// transaction.
func TestFollowResumes(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		conn := o.connect("ann")
		after := follow(t, conn, ``).After
		conn.Close()
		large, ops := strings.Repeat("x", 300<<10), []sdk.Op{create("/blue/a", "")}
		for i := range 3 {
			ops = append(ops, create(fmt.Sprint("/red/", i), large))
		}
		o.super.do(sdk.Op{Kind: sdk.OpMulti, Ops: ops})
		var places []string
		for i := range 3 {
			p := follow(t, o.connect("ann"), `{"after":%q}`, after)
			if got := p.lines(); !slices.Equal(got, []string{fmt.Sprintf("grove.created.red.%d=%s", i, large)}) {
				t.Fatalf("page %d has %.30q %v", i, got, p.Error)
			}
			after, places = p.After, append(places, p.After)
		}

		conn = o.connect("ann")
		if p := follow(t, conn, `{"after":%q}`, after); p.After != after || len(p.Messages) > 0 {
			t.Errorf("at the end: %+v", p)
		}
		replies := subscribe(t, conn, "replies")
		if err := conn.PublishRequest("grove-service.follow", "replies", fmt.Appendf(nil, `{"after":%s,"wait_ms":30000,"subject":"grove.*.red.b"}`, after)); err != nil {
			t.Fatal(err)
		}
		o.write("/red/a", "filtered")
		o.write("/red/b", "awaited")
		if got := string(heard(t, replies).Data); !strings.Contains(got, "awaited") || strings.Contains(got, "filtered") {
			t.Errorf("a request that waits gets %s", got)
		}

		o.do(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{"blue.owner"}})
		if got := follow(t, conn, `{"after":%q}`, places[0]).lines(); !slices.Equal(got, []string{"grove.gap=", "grove.created.red.a=filtered", "grove.created.red.b=awaited"}) {
			t.Errorf("within a transaction that has grown: %.30q", got)
		}
		for body, want := range map[string]string{
			`{"after":-1}`: "after:", `{"after":"1-2-2"}`: "after:", `{"after":null}`: "after:", `{"wait_ms":30001}`: "wait_ms:",
			`{"subject":"a..b"}`: "subject:", `{"from":1}`: "unknown field", strings.Repeat(" ", 9000): "more than 8192 bytes",
		} {
			if p := follow(t, conn, "%s", body); p.Error.Code != sdk.CodeBadArguments || !strings.Contains(p.Error.Text, want) {
				t.Errorf("%.20s: %+v", body, p)
			}
		}
	})
}

// A client whose place the change log has dropped gets a gap, and continues after a snapshot.
func TestFollowReportsAGap(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{Bytes: 16 << 10})
		o.addTeam("ann", "red")
		o.serve(nil)
		for range 4 {
			o.write("/red/a", strings.Repeat("x", 10<<10))
		}
		ann := o.connect("ann")
		if p := follow(t, ann, `{"after":0,"subject":"grove.*.red.b"}`); !slices.Equal(p.lines(), []string{"grove.gap="}) {
			t.Errorf("from the start: %.30q", p.lines())
		}
		snapshot := askPage(t, ann, snapshotSubject, `{"path":"/red"}`)
		o.write("/red/b", "next")
		if got := follow(t, ann, `{"after":%d}`, snapshot.Zxid).lines(); len(snapshot.Nodes) != 2 || !slices.Equal(got, []string{"grove.created.red.b=next"}) {
			t.Errorf("after a snapshot of %d nodes: %.30q", len(snapshot.Nodes), got)
		}
	})
}

// Requests have the rights of the account, and a refusal names what is missing.
func TestRequestsRunAsTheAccount(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, map[string]any{"requests": true})
		ann := o.connect("ann")
		for _, c := range [][3]string{
			{"set", `{"path":"/red/a","data":"1","create":true}`, "version:0"},
			{"get", `{"path":"/red/a"}`, "data:1"},
			{"list", `{"path":"/red"}`, "children:[a]"},
			{"get", `{"path":"/blue"}`, "no role of ann grants read"},
			{"set", `{"path":"/blue"}`, "no role of ann grants write"},
			{"multi", `{"ops":[{"op":"set","path":"/red/a"},{"op":"create","path":"/blue/a"}]}`, "ops[1]: refused: no role of ann grants"},
			{"set", `{"path":"/elsewhere"}`, "only within nats.writes"},
			{"delete", `{"path":"/red/a"}`, "results"},
		} {
			reply, code := ask(t, ann, "grove-service."+c[0], c[1])
			refused := strings.Contains(c[1], "/blue") || strings.Contains(c[1], "/elsewhere")
			if text := fmt.Sprint(reply); !strings.Contains(text, c[2]) || refused != (code == "-102") || strings.Contains(text, "nats.writes") != strings.Contains(c[2], "nats.writes") {
				t.Errorf("%s %s: %v", c[0], c[1], reply)
			}
		}
	})
}

// An account reports without nats.requests and nats.writes. Its report stays while it repeats the request.
func TestAccountsReportTheirHosts(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{})
		o.addTeam("cy", "green")
		o.addTeam("ben", "blue")
		o.serve(nil)
		cy, lease := o.connect("cy"), "0"
		changes := subscribe(t, cy, "grove.*.green.hosts.*")
		report := func(applied int) {
			body := fmt.Sprintf(`{"group":"/green/hosts","lease":%q,"report":{"name":"web","applied":%d}}`, lease, applied)
			reply, code := ask(t, cy, "grove-service.report", body)
			if code != "" {
				t.Fatal(reply)
			}
			lease = fmt.Sprint(reply["lease"])
		}
		expect := func(kind, data string) {
			t.Helper()
			if m := heard(t, changes); !strings.HasPrefix(m.Subject, "grove."+kind+".green.hosts.web@") || string(m.Data) != data {
				t.Fatalf("%s %s, want %s %s", m.Subject, m.Data, kind, data)
			}
		}
		for range 10 {
			report(1)
			time.Sleep(3 * time.Second)
		}
		report(2)
		expect("created", `{"name":"web","applied":1}`)
		expect("changed", `{"name":"web","applied":2}`)
		time.Sleep(20 * time.Second)
		expect("deleted", "")
		report(3)
		expect("created", `{"name":"web","applied":3}`)
		ask(t, cy, "grove-service.report", fmt.Sprintf(`{"lease":%q,"leave":true}`, lease))
		report(4)
		expect("deleted", "")
		for body, want := range map[string]string{
			`{"group":"/blue/hosts","report":{"name":"web"}}`:  "no role of cy grants",
			`{"group":"/green/hosts","report":{"name":"a/b"}}`: "is not a node's name",
			`{"group":"/green/hosts"}`:                         "an object with a name",
			`{"report":{"name":"web"}}`:                        "group: ",
		} {
			if reply, _ := ask(t, cy, "grove-service.report", body); !strings.Contains(fmt.Sprint(reply), want) {
				t.Errorf("%s: %v", body, reply)
			}
		}
	})
}

// A program that moves from a NATS user to an account keeps the stream, the bucket and the status.
func TestAccountsReachWhatIsShared(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, map[string]any{"kv": "tree"})
		o.write("/open", "shown")
		showsNodes(t, o.url, map[string]string{"open": "shown"})
		ann := o.connect("ann", client.CustomInboxPrefix("_GROVE_PUSH"))
		js := jetStream(t, ann)
		consumer, err := js.CreateConsumer(t.Context(), "GROVE", jetstream.ConsumerConfig{Durable: "worker"})
		if err != nil {
			t.Fatal(err)
		}
		msg, err := consumer.Next(jetstream.FetchMaxWait(patience))
		if err != nil || msg.Subject() != "grove.created.open" || msg.DoubleAck(t.Context()) != nil {
			t.Fatalf("a durable consumer gets %v, %v", msg, err)
		}
		bucket, err := js.KeyValue(t.Context(), "tree")
		if err != nil {
			t.Fatal(err)
		}
		watcher, err := bucket.Watch(t.Context(), "open") // a push consumer
		if err != nil {
			t.Fatal(err)
		}
		if entry := <-watcher.Updates(); entry == nil || string(entry.Value()) != "shown" {
			t.Errorf("a watcher gets %v", entry)
		}
		if entry, err := bucket.Get(t.Context(), "open"); err != nil || string(entry.Value()) != "shown" {
			t.Errorf("the bucket gives %v, %v", entry, err)
		}
		for _, subject := range []string{"grove-service.status", "$SRV.STATS.grove"} {
			if reply, _ := ask(t, ann, subject, ""); !strings.Contains(fmt.Sprint(reply), "publishes:true") {
				t.Errorf("%s: %v", subject, reply)
			}
		}
	})
}

// slowLogins is a server at which the login of ann takes longer than nats-server usually waits with its first ping.
type slowLogins struct {
	*core.Node
	begun, others chan struct{} // are closed when her login has begun, and when another client has connected
}

func (s slowLogins) LogIn(ctx context.Context, c sdk.Credentials) ([]sdk.Identity, error) {
	if c.User == "ann" {
		close(s.begun)
		<-time.After(3 * time.Second)
		<-s.others
	}
	return s.Node.LogIn(ctx, c)
}

// A slow login succeeds, and holds up no other client.
func TestSlowLogin(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{})
		o.addTeam("ann", "red")
		token, _ := o.addToken("ann", nil)
		host := slowLogins{o.node, make(chan struct{}), make(chan struct{})}
		_, o.url = embeddedAdapter(t, host, map[string]any{"jetstream": false})
		if _, err := o.node.LogIn(t.Context(), sdk.Credentials{User: "ann", Secret: password}); err != nil { // the server remembers the hash
			t.Fatal(err)
		}
		result := make(chan error, 1)
		go func() {
			conn, err := natstest.Connect(o.url, client.UserInfo("ann", password), client.Timeout(patience))
			conn.Close()
			result <- err
		}()
		<-host.begun
		func() {
			defer close(host.others)
			o.connect(token)
		}()
		if err := <-result; err != nil {
			t.Error(err)
		}
	})
}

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
