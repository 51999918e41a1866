package nats_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

// description is an AsyncAPI document whose schemas allow no header and no key that they do not name.
type description struct {
	t        *testing.T
	compiler *jsonschema.Compiler
	seen     map[string]bool // the channels that had a message

	Channels map[string]struct {
		Address  string
		Messages map[string]map[string]string
	}
	Components struct{ Messages map[string]map[string]any }
}

func describe(t *testing.T, s nats.Settings) *description {
	d := &description{t: t, compiler: jsonschema.NewCompiler(), seen: make(map[string]bool)}
	var document map[string]any
	text, err := nats.AsyncAPI(s)
	if err := errors.Join(err, yaml.Unmarshal(text, d), yaml.Unmarshal(text, &document)); err != nil {
		t.Fatal(err)
	}
	forbidOtherKeys(document["components"].(map[string]any)["schemas"])
	d.compiler.DefaultDraft(jsonschema.Draft7)
	if err := d.compiler.AddResource("asyncapi.json", document); err != nil {
		t.Fatal(err)
	}
	return d
}

func forbidOtherKeys(schema any) {
	object, _ := schema.(map[string]any)
	for _, part := range object {
		forbidOtherKeys(part)
	}
	if object["properties"] != nil {
		object["additionalProperties"] = false
	}
}

// channelOf returns the channel whose address matches a subject.
func (d *description) channelOf(subject string) string {
	for name, channel := range d.Channels {
		before, _, hasParameter := strings.Cut(channel.Address, "{")
		if subject == channel.Address || hasParameter && regexp.MustCompile("^"+regexp.QuoteMeta(before)+".").MatchString(subject) {
			return name
		}
	}
	d.t.Fatalf("no channel has the subject %s", subject)
	return ""
}

// check fails the test unless one of the channel's messages describes the header and the body.
func (d *description) check(channel string, header client.Header, body []byte) {
	d.t.Helper()
	d.seen[channel] = true
	headers := make(map[string]any)
	for key := range header {
		headers[key] = header.Get(key)
	}
	problems := []error{errors.New("no message of the channel fits")}
	for _, reference := range d.Channels[channel].Messages {
		ref := reference["$ref"]
		described := d.Components.Messages[strings.TrimPrefix(ref, "#/components/messages/")]
		var payload any = string(body)
		var err error
		if contentType, _ := described["contentType"].(string); strings.HasSuffix(contentType, "json") {
			payload, err = jsonschema.UnmarshalJSON(bytes.NewReader(body))
		}
		err = errors.Join(err, d.compiler.MustCompile("asyncapi.json"+ref+"/payload").Validate(payload))
		if described["headers"] != nil {
			err = errors.Join(err, d.compiler.MustCompile("asyncapi.json"+ref+"/headers").Validate(headers))
		}
		if err == nil {
			return
		}
		problems = append(problems, err)
	}
	d.t.Errorf("%s: %.300v %.200q: %v", channel, header, body, errors.Join(problems...))
}

// In every body format, a running server sends a message on each channel of the description, and each message fits it.
func TestAsyncAPIDescribesRealMessages(t *testing.T) {
	for _, body := range message.Bodies {
		natstest.Subtest(t, body, func(t *testing.T) {
			d := describe(t, nats.Settings{Subject: "my.tree", Body: body, Service: "ask", Snapshot: true, Requests: true})
			conn, messages := publishEveryKind(t, body)
			for _, msg := range messages {
				d.check(d.channelOf(msg.Subject), msg.Header, msg.Data)
			}
			for _, request := range [][2]string{
				{"status", ""}, {"consumers", ""}, {"snapshot", `{"path":"/app"}`}, {"follow", `{"after":0}`},
				{"get", `{"path":"/app/binary"}`}, {"get", `{"path":"/missing"}`},
				{"list", `{"path":"/app"}`}, {"set", `{"path":"/app/new","data":"x","create":true}`},
				{"multi", `{"ops":[{"op":"check","path":"/app"},{"op":"set","path":"/app/new"}]}`}, {"delete", `{"path":"/app/new"}`},
			} {
				d.check(d.channelOf("ask."+request[0]), nil, []byte(request[1]))
				reply, err := conn.Request("ask."+request[0], []byte(request[1]), time.Minute)
				if err != nil || (reply.Header.Get("Nats-Service-Error") != "") != strings.Contains(request[1], "missing") {
					t.Fatalf("%s: %+v, %v", request, reply, err)
				}
				d.check(request[0]+"Reply", reply.Header, reply.Data)
			}
			org := openTeams(t, map[string]any{"service": "ask", "body": body})
			org.write("/blue/text", "text")
			org.write("/blue/binary", "\xff")
			d.check("followRequest", nil, []byte(`{"after":"0","subject":"grove.>","wait_ms":0}`))
			reply, err := org.connect("ben").Request("ask.follow", []byte(`{"after":0}`), patience)
			if err != nil || !bytes.Contains(reply.Data, []byte("/blue/binary")) {
				t.Fatalf("follow: %+v, %v", reply, err)
			}
			d.check("followReply", reply.Header, reply.Data)
			subscriber, received := org.connect("ben"), []byte(nil)
			for ack := ""; !bytes.Contains(received, []byte("/blue/binary")); {
				request := fmt.Appendf(nil, `{"name":"printer","paths":["/blue"],"pool":false,"ack":%q,"max":10,"wait_ms":1000}`, ack)
				d.check("nextRequest", nil, request)
				var page struct{ Ack string }
				reply, err := subscriber.Request("ask.next", request, patience)
				if err != nil || json.Unmarshal(reply.Data, &page) != nil || page.Ack == "" {
					t.Fatalf("next: %+v, %v", reply, err)
				}
				d.check("nextReply", reply.Header, reply.Data)
				ack, received = page.Ack, append(received, reply.Data...)
			}
			if !bytes.Contains(received, []byte(`"kind":"gap"`)) {
				t.Errorf("next: no reply has a gap: %s", received)
			}
			var listed struct{ Consumers []struct{ ID int64 } }
			reply, err = subscriber.Request("ask.consumer.list", []byte(`{"name":"printer"}`), patience)
			if err != nil || json.Unmarshal(reply.Data, &listed) != nil || len(listed.Consumers) != 1 {
				t.Fatalf("consumer.list: %+v, %v", reply, err)
			}
			d.check("consumer.listReply", reply.Header, reply.Data)
			seek := fmt.Appendf(nil, `{"id":%d,"zxid":%d}`, listed.Consumers[0].ID, org.write("/blue/text", "later"))
			d.check("consumer.seekRequest", nil, seek)
			reply, err = subscriber.Request("ask.consumer.seek", seek, patience)
			if err != nil || reply.Header.Get("Nats-Service-Error") != "" {
				t.Fatalf("consumer.seek: %+v, %v", reply, err)
			}
			d.check("consumer.seekReply", reply.Header, reply.Data)
			id := org.setStream("ann").ID
			ann := org.connect("ann")
			declare(t, ann, "worker")
			for _, name := range []string{"consumer.list", "consumer.remove"} {
				request := fmt.Appendf(nil, `{"stream":%d,"name":"worker"}`, id)
				d.check(name+"Request", nil, request)
				reply, err := ann.Request("ask."+name, request, patience)
				if err != nil || reply.Header.Get("Nats-Service-Error") != "" {
					t.Fatalf("%s: %+v, %v", name, reply, err)
				}
				d.check(name+"Reply", reply.Header, reply.Data)
			}
			report := []byte(`{"group":"/red/hosts","lease":"0","report":{"name":"web"}}`)
			d.check("reportRequest", nil, report)
			reply, err = ann.Request("ask.report", report, patience)
			if err != nil || reply.Header.Get("Nats-Service-Error") != "" {
				t.Fatalf("report: %+v, %v", reply, err)
			}
			d.check("reportReply", reply.Header, reply.Data)
			for name := range d.Channels {
				if !d.seen[name] {
					t.Errorf("the channel %s had no message", name)
				}
			}
		})
	}
}

// publishEveryKind runs an adapter through a gap and every kind of change. It returns a client, and all that was published.
func publishEveryKind(t *testing.T, body string) (conn *client.Conn, messages []*client.Msg) {
	node := openNode(t, feed.Limits{Bytes: 64 << 10, Age: time.Hour, Details: true})
	ns := startServer(t, func(o *server.Options) { o.MaxPayload = 4096 })
	conn, w := connect(t, ns.ClientURL()), openWriter(t, node)
	all, err := conn.SubscribeSync("my.tree.>")
	if err := errors.Join(err, conn.FlushTimeout(patience)); err != nil {
		t.Fatal(err)
	}
	collect := func(last string) {
		for messages = append(messages, heard(t, all)); messages[len(messages)-1].Subject != last; {
			messages = append(messages, heard(t, all))
		}
	}
	nats.SetProgressInterval(t, time.Nanosecond)
	run := func() *adapter {
		return start(t, node, append([]string{"write:/app/**"}, grants...), map[string]any{
			"url": ns.ClientURL(), "subject": "my.tree", "service": "ask", "body": body, "paths": []string{"/app/**"}, "requests": true, "details": true,
		})
	}
	a := run()
	w.create("/app", "")
	w.create("/app/binary", "\xff")
	w.create("/app/a b", "text")
	w.create("/app/gone", strings.Repeat("truncated", 1000))
	w.create("/app/"+strings.Repeat("skipped", 700), "")
	w.do(sdk.Op{Kind: sdk.OpCreate, Path: "/app/ephemeral", Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
	for _, path := range []string{"/app/binary", "/app/a b"} {
		w.do(sdk.Op{Kind: sdk.OpSetData, Path: path, Data: []byte("\xfe"), Version: sdk.AnyVersion})
	}
	w.do(sdk.Op{Kind: sdk.OpSetACL, Path: "/app/a b", ACL: []sdk.ACL{{Perms: sdk.PermWrite, Identity: sdk.Anyone}}, Version: sdk.AnyVersion})
	w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/app/a b", Data: []byte("private"), Version: sdk.AnyVersion})
	w.do(sdk.Op{Kind: sdk.OpDelete, Path: "/app/" + strings.Repeat("skipped", 700), Version: sdk.AnyVersion})
	w.do(sdk.Op{Kind: sdk.OpDelete, Path: "/app/a b", Version: sdk.AnyVersion})
	collect("my.tree.deleted.app.a%20b")
	time.Sleep(time.Millisecond) // the interval passes
	w.create("/filtered", "")
	collect("my.tree.progress")
	a.stop()

	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(patience))
	if err == nil {
		_, err = js.CreateConsumer(t.Context(), "GROVE", jetstream.ConsumerConfig{Durable: "filtered", FilterSubject: "my.tree.*.app.>"})
	}
	if err != nil {
		t.Fatal(err)
	}
	w.do(sdk.Op{Kind: sdk.OpDelete, Path: "/app/gone", Version: sdk.AnyVersion})
	for i := range 10 {
		w.create(fmt.Sprint("/filtered/", i), strings.Repeat("x", 30<<10))
	}
	t.Cleanup(run().stop)
	collect("my.tree.snapshot")
	return conn, messages
}

// Ann writes, and then makes one of her nodes private. The stream names her and has the previous data, except for that node.
// The largest previous data that a header may hold is stored. A reader that does not ask for details gets none.
func TestMessagesHaveDetails(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{Details: true}), startServer(t, nil)
		session, err := node.Open(t.Context(), sdk.Login{
			Timeout: time.Minute, Identities: []sdk.Identity{{Scheme: "ip", ID: "10.0.0.7"}, {Scheme: sdk.SchemeDigest, ID: "ann:hash"}},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer session.Close()
		w := writer{t, session}
		w.create("/a", "one")
		w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/a", Data: make([]byte, 32<<10)})
		w.do(sdk.Op{Kind: sdk.OpDelete, Path: "/a"})
		w.create("/b", "secret")
		w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/b"})
		w.do(sdk.Op{Kind: sdk.OpSetACL, Path: "/b", ACL: nobody})
		start(t, node, grants, map[string]any{"url": ns.ClientURL(), "details": true})

		var got []string
		for _, m := range stream(t, ns.ClientURL(), 6) {
			h := m.Headers().Get
			line := fmt.Sprintf("%s %s %s %s %s %.8s", m.Subject(),
				h("Grove-Writer"), h("Grove-Writer-Users"), h("Grove-Writer-Address"), h("Grove-Previous"), h("Grove-Previous-Data"))
			got = append(got, strings.Join(strings.Fields(line), " "))
		}
		want := []string{
			"grove.created.a known digest:ann 10.0.0.7",
			"grove.changed.a known digest:ann 10.0.0.7 known b25l",
			"grove.deleted.a known digest:ann 10.0.0.7 known AAAAAAAA",
			"grove.created.b withheld", "grove.changed.b withheld withheld", "grove.acl.b withheld",
		}
		if !slices.Equal(got, want) {
			t.Errorf("got  %q\nwant %q", got, want)
		}

		changes, err := node.Follow(t.Context(), sdk.Following{})
		if err != nil {
			t.Fatal(err)
		}
		defer changes.Close()
		list := make([]sdk.Transaction, 2)
		if n, err := changes.Next(t.Context(), list); n != 2 || list[1].Writer != nil || list[1].Changes[0].Previous != nil {
			t.Errorf("a reader without details gets %+v, %v", list[:n], err)
		}
	})
}
