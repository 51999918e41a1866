package nats_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

// ask sends a request and reads the reply as JSON; code is that of an error, "" for none.
func ask(t *testing.T, conn *client.Conn, subject, body string) (reply map[string]any, code string) {
	t.Helper()
	var msg *client.Msg
	await(t, subject+" answers", func() (ok bool) {
		var err error
		msg, err = conn.Request(subject, []byte(body), patience)
		if err != nil && !errors.Is(err, client.ErrNoResponders) { // a second request would repeat a write
			t.Fatalf("%s: %v", subject, err)
		}
		return err == nil
	})
	if err := json.Unmarshal(msg.Data, &reply); err != nil {
		t.Fatalf("%s: %v in %q", subject, err, msg.Data)
	}
	return reply, msg.Header.Get("Nats-Service-Error-Code")
}

func TestRequests(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		w := openWriter(t, node)
		w.create("/app", "hello")
		w.create("/app/b", "\xff")
		w.create("/app/a", "")
		w.create("/closed", "")
		w.create("/app/big", strings.Repeat("\x01", 300_000))
		words := append([]string{"write:/app/**", "write:/grove/frontends/nats/**"}, "feed", "read:/app/**")
		a := start(t, node, words, map[string]any{"url": ns.ClientURL(), "service": "tree", "requests": true, "elect": false})
		defer a.stop()
		conn := connect(t, ns.ClientURL())
		for _, test := range []struct{ subject, body, code, want string }{
			{"tree.get", `{"path":"/app"}`, "", `"data":"hello"`},
			{"tree.get", `{"path":"/app/b"}`, "", `"data_base64":"/w=="`},
			{"tree.get", `{"path":"/app/big"}`, "-1", "reply of 18"},
			{"tree.get", `{"path":"/app/none"}`, "-101", `"text":"node does not exist"`},
			{"tree.get", `{"path":"/closed"}`, "-102", `"code":-102`},
			{"tree.get", `{"path":"app"}`, "-8", "must start with /"},
			{"tree.get", `{"node":"/app"}`, "-8", "unknown field"},
			{"tree.get", `{"path":"/app"} }`, "-8", "text behind the JSON object"},
			{"tree.set", "{\"path\":\"/app\",\"data\":\"B\xfcro\"}", "-8", "not UTF-8"},
			{"tree.get", `nonsense`, "-8", "request"},
			{"tree.list", `{"path":"/app"}`, "", `"children":["a","b","big"]`},
			{"tree.list", `{"path":"/app/a"}`, "", `"children":[]`},
			{"tree.set", `{"path":"/app","data":"x"}`, "", `"version":1`},
			{"tree.set", `{"path":"/app","data":"y","version":0}`, "-103", "version does not match"},
			{"tree.set", `{"path":"/app","data":"y","data_base64":"eQ=="}`, "-8", "not both"},
			{"tree.set", `{"path":"/app/new","data_base64":"AAE="}`, "-101", "does not exist"},
			{"tree.set", `{"path":"/app/new","data_base64":"AAE=","create":true}`, "", `"path":"/app/new"`},
			{"tree.set", `{"path":"/closed","data":"x"}`, "-102", "not authorized"},
			{"tree.set", `{"path":"/app"}`, "", `"version":2`},

			{"tree.delete", `{"path":"/app/a","version":7}`, "-103", "version does not match"},
			{"tree.delete", `{"path":"/app/a","version":0}`, "", `"results":[{"path":"/app/a"}]`},
			{"tree.delete", `{"path":"/closed"}`, "-102", "not authorized"},
			{"tree.delete", `{"path":"/closed","recursive":true}`, "-102", "not authorized"},
			{"tree.delete", `{"path":"/grove/frontends/nats/x"}`, "-102", "not authorized"},
			{"tree.delete", `{"path":"/app","recursive":true,"version":2}`, "-8", "version cannot be used"},
			{"tree.multi", `{"ops":[{"op":"create","path":"/app/m"},{"op":"delete","path":"/closed"}]}`, "-102", "not authorized"},
			{"tree.multi", `{"ops":[{"op":"check","path":"/app","mzxid":null}]}`, "-8", "ops[0]: mzxid must be"},
			{"tree.multi", `{"ops":[{"op":"create","path":"/app/m"},{"op":"check","path":"/app","mzxid":1}]}`, "-103", "ops[1]: version does not"},
			{"tree.multi", `{"ops":[{"op":"check","path":"/app","data":"x"}]}`, "-8", "ops[0]: data is for"},
			{"tree.multi", `{"ops":[{"op":"get","path":"/app"}]}`, "-8", "is none of"},
			{"tree.multi", `{"ops":[{"op":"check","path":"/app/m","absent":true},{"op":"create","path":"/app/m"},{"op":"create","path":"/app/m/n"},
			{"op":"set","path":"/app/m","data":"x","version":0}]}`, "", `{"path":"/app/m","version":1}]`},
			{"tree.delete", `{"path":"/app/m"}`, "-111", "has children"},
			{"tree.delete", `{"path":"/app/m","recursive":true}`, "", `"zxid"`},
			{"tree.get", `{"path":"/app/m"}`, "-101", "does not exist"},
		} {
			reply, code := ask(t, conn, test.subject, test.body)
			text, _ := json.Marshal(reply)
			if code != test.code || !strings.Contains(string(text), test.want) {
				t.Errorf("%s %s: code %q, %s", test.subject, test.body, code, text)
			}
		}
		if got := w.do(sdk.Op{Kind: sdk.OpGetData, Path: "/app/new"}).Result.Data; string(got) != "\x00\x01" {
			t.Errorf("/app/new has %q", got)
		}

		private := []sdk.ACL{{Perms: sdk.PermCreate | sdk.PermWrite, Identity: sdk.Anyone}}
		w.do(sdk.Op{Kind: sdk.OpCreate, Path: "/app/inbox", ACL: private})
		for _, create := range []struct{ subject, body, path string }{
			{"tree.set", `{"path":"/app/inbox/a","data":"x","create":true}`, "/app/inbox/a"},
			{"tree.multi", `{"ops":[{"op":"create","path":"/app/inbox/b"},{"op":"create","path":"/app/inbox/b/c"}]}`, "/app/inbox/b/c"},
		} {
			reply, code := ask(t, conn, create.subject, create.body)
			if _, read := ask(t, conn, "tree.get", `{"path":"`+create.path+`"}`); code != "" || read != "-102" {
				t.Errorf("%s below a private parent: %v; a read gets the code %q", create.subject, reply, read)
			}
		}

		var stats micro.Stats
		await(t, "the service counts the errors of get", func() bool { // it counts after it has replied
			reply, _ := ask(t, conn, "$SRV.STATS.grove", "")
			text, _ := json.Marshal(reply)
			return json.Unmarshal(text, &stats) == nil && slices.ContainsFunc(stats.Endpoints, func(e *micro.EndpointStats) bool {
				return e.Subject == "tree.get" && e.NumRequests == 12 && e.NumErrors == 10 && e.LastError == "-102:not authorized"
			})
		})
		if info, _ := ask(t, conn, "$SRV.INFO.grove."+stats.ID, ""); info["type"] != micro.InfoResponseType || len(info["endpoints"].([]any)) != 6 {
			t.Errorf("info: %v", info)
		}
	})
}

func TestRequestsAreOffUnlessAskedFor(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		a := start(t, node, []string{"feed", "read"}, map[string]any{"url": ns.ClientURL(), "elect": false})
		defer a.stop()
		await(t, "adapter publishes", a.publishes)
		conn := connect(t, ns.ClientURL())
		ask(t, conn, "grove-service.status", "")
		if _, err := conn.Request("grove-service.get", []byte(`{"path":"/"}`), patience); err != client.ErrNoResponders {
			t.Errorf("get: %v", err)
		}
	})
}

// How far behind the adapter is can be asked of the adapter, and of NATS.
func TestMetrics(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		a := start(t, node, grants, map[string]any{"url": ns.ClientURL()})
		defer a.stop()
		await(t, "adapter publishes", a.publishes)
		w := openWriter(t, node)
		for i := range 20 {
			w.create(fmt.Sprint("/n", i), "")
		}
		conn := connect(t, ns.ClientURL())
		var m nats.Metrics
		await(t, "all is published", func() bool {
			reply, _ := ask(t, conn, "grove-service.status", "")
			text, _ := json.Marshal(reply)
			if err := json.Unmarshal(text, &m); err != nil {
				t.Fatal(err)
			}
			return m.Messages == 20 && m.LagZxid == 0
		})
		status, err := node.Status(t.Context())
		if err != nil || m.Node != "n1" || !m.Publishes || m.TreeZxid != status.Zxid || m.Zxid == 0 || m.LagMillis != 0 || m.Why != "" {
			t.Errorf("%+v, %v", m, err)
		}
		stats, _ := ask(t, conn, "$SRV.STATS.grove", "")
		text, _ := json.Marshal(stats)
		if !strings.Contains(string(text), `"messages":20`) {
			t.Errorf("stats %s", text)
		}
	})
}

func TestServiceSettings(t *testing.T) {
	for settings, want := range map[string]string{
		`{"url":"x","service":"grove.api"}`:                "is a subject of the changes",
		`{"url":"x","service":"grove"}`:                    "is a subject of the changes",
		`{"url":"x","service":"a b"}`:                      "service",
		`{"url":"x","service":"","requests":true}`:         "service must be set",
		`{"url":"x","paths":["app"]}`:                      "paths",
		`{"url":"x","kv":"a b"}`:                           "kv",
		`{"url":"x","kv":"a","kv_path":"a"}`:               "kv_path",
		`{"url":"x","kv":"a","kv_path":"/a*"}`:             "kv_path",
		`{"url":"x","kv":"a","jetstream":false}`:           "needs jetstream",
		`{"url":"x","kinds":["moved"]}`:                    "kinds",
		`{"url":"x","service":"grove.api","subject":"g2"}`: "",
	} {
		err := nats.New().Configure([]byte(settings))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", settings, err)
		}
	}
}

// One connection writes without a reply subject, with an inbox for each request, and with its shared inbox.
func TestWritesOfOneConnectionKeepTheirOrder(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		openWriter(t, node).create("/app", "")
		words := []string{"write:/app/**", "write:/grove/frontends/nats/**", "feed", "read:/app/**"}
		defer start(t, node, words, map[string]any{"url": ns.ClientURL(), "service": "tree", "requests": true, "elect": false}).stop()
		conn := connect(t, ns.ClientURL())
		ask(t, conn, "tree.set", `{"path":"/app"}`)
		for version := 1; version <= 40; version++ {
			inbox, body := "", fmt.Appendf(nil, `{"path":"/app","version":%d}`, version)
			if version > 20 {
				inbox = fmt.Sprint("_INBOX.", version)
			}
			if err := conn.PublishMsg(&client.Msg{Subject: "tree.set", Reply: inbox, Data: body}); err != nil {
				t.Fatal(err)
			}
		}
		if reply, code := ask(t, conn, "tree.set", `{"path":"/app","version":41}`); code != "" {
			t.Errorf("a write has passed an earlier one: %v", reply)
		}
	})
}

func TestAMultiTakesTheOperationsOfHTTPWithinItsGrant(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		w := openWriter(t, node)
		for _, path := range []string{"/app", "/app/q", "/hosts", "/hosts/a", "/holder"} {
			w.create(path, "")
		}
		token := w.do(sdk.Op{Kind: sdk.OpExists, Path: "/holder"}).Result.Stat.Czxid
		fenced := `{"op":"check","path":"/holder","token":%d},{"op":"set","path":"/app"}`
		grant := []string{"feed", "read", "write:/app/**", "write:/hosts/*/state", "write:/grove/frontends/nats/**"}
		a := start(t, node, grant, map[string]any{"url": ns.ClientURL(), "service": "tree", "requests": true, "elect": false})
		defer a.stop()
		conn := connect(t, ns.ClientURL())
		for _, test := range []struct{ ops, code, want string }{
			{`{"op":"put","path":"/app/a/b/c","data":"x"}`, "", `[{"path":"/app/a/b/c","version":0}]`},
			{`{"op":"set","path":"/app/a/b/c","create":true}`, "", `"version":1`},
			{`{"op":"delete","path":"/app/a/b","recursive":true},{"op":"put","path":"/app/a/d"}`, "", "zxid"},
			{`{"op":"delete_tree","path":"/app/a"},{"op":"check","path":"/app/a","absent":true}`, "", "zxid"},
			{`{"op":"create","path":"/app/q/","mode":"sequential"}`, "", `"/app/q/0000000000"`},
			{`{"op":"put","path":"/app/r/","mode":"sequential"}`, "", `"/app/r/0000000000"`},
			{fmt.Sprintf(fenced, token), "", `"version":1`},
			{fmt.Sprintf(fenced, token-1), "-103", "ops[0]"},
			{`{"op":"check","path":"/holder","token":null}`, "-8", "token must be a whole number"},
			{`{"op":"check","path":"/holder","token":1,"absent":true}`, "-8", "only one of"},
			{`{"op":"create","path":"/app/e","mode":"ephemeral"}`, "-8", "ephemeral"},
			{`{"op":"create","path":"/app/e","acl":[]}`, "-114", "ops[0]"},
			{`{"op":"create","path":"/app/e","colour":1}`, "-8", "unknown field"},
			{`{"op":"put","path":"/app` + strings.Repeat("/deep", 1000) + `"}`, fmt.Sprint(int(sdk.CodeTooLarge)), ""},

			{`{"op":"put","path":"/hosts/a/state"}`, "", "zxid"},
			{`{"op":"put","path":"/hosts/b/state"}`, "-102", ""},
			{`{"op":"check","path":"/hosts/b","absent":true}`, "", "zxid"},
			{`{"op":"put","path":"/holder"}`, "-102", ""},
			{`{"op":"put","path":"/app/l","lease":"7"}`, "-102", ""},
			{`{"op":"delete_tree","path":"/hosts/a/state"}`, "-102", ""},
			{`{"op":"create","path":"/app","mode":"sequential"}`, "-102", ""},
			{`{"op":"put","path":"/grove/frontends/nats/x"}`, "-102", "ops[0]"},
			{`{"op":"delete_tree","path":"/grove/frontends/nats"}`, "-102", "ops[0]"},
			{`{"op":"create","path":"/grove/frontends/nats/","mode":"sequential"}`, "-102", "ops[0]"},
			{`{"op":"create","path":"/grove/frontends","mode":"container"}`, "-102", "ops[0]"},
		} {
			reply, code := ask(t, conn, "tree.multi", `{"ops":[`+test.ops+`]}`)
			text, _ := json.Marshal(reply)
			if code != test.code || !strings.Contains(string(text), test.want) {
				t.Errorf("%.100s: code %q, %s", test.ops, code, text)
			}
		}
	})
}

// syncedLate is a member that gets the writes of other members only when a request syncs.
type syncedLate struct {
	sdk.Host
	catchUp chan func()
}

func (l syncedLate) Sync(context.Context) error {
	for len(l.catchUp) > 0 {
		(<-l.catchUp)()
	}
	return nil
}

func TestRequestsReadTheWritesAtOtherMembers(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		w, member := openWriter(t, node), syncedLate{node, make(chan func(), 1)}
		w.create("/app", "")
		a := start(t, member, []string{"write:/grove/frontends/nats/**", "feed", "read:/app/**"},
			map[string]any{"url": ns.ClientURL(), "service": "tree", "requests": true, "elect": false})
		defer a.stop()
		conn := connect(t, ns.ClientURL())
		ask(t, conn, "tree.get", `{"path":"/app"}`)
		for _, endpoint := range []string{"get", "list"} {
			member.catchUp <- func() { w.create("/app/"+endpoint, "") }
			if _, code := ask(t, conn, "tree."+endpoint, `{"path":"/app/`+endpoint+`","sync":false}`); code != "-101" {
				t.Errorf("a local %s has the code %q", endpoint, code)
			}
			if reply, code := ask(t, conn, "tree."+endpoint, `{"path":"/app/`+endpoint+`"}`); code != "" {
				t.Errorf("%s misses an acknowledged write: %v", endpoint, reply)
			}
		}
	})
}
