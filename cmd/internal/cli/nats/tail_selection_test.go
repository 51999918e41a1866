package nats

import (
	"errors"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	adapter "github.com/grove-coordination/grove/adapters/nats"
)

// A path selects its node and those below it in their order, and no sibling. The user needs no permission for other nodes.
func TestNatsTailTakesAPath(t *testing.T) {
	subtree := &server.SubjectPermission{Allow: []string{"grove.*.a%2Eb", "grove.*.a%2Eb.>"}}
	url, conn := natsServer(t, &server.User{Username: "ben", Password: "other", Permissions: &server.Permissions{Subscribe: subtree}})
	publish := func() {
		for i, path := range []string{"/a.b/x", "/a.bc", "/a.b", "/a/b", "/a.b/x/y"} {
			msg := &nats.Msg{Subject: adapter.Subject("grove", "changed", path), Header: change(i + 1).Header}
			msg.Header.Del("Grove-Path")
			if err := conn.PublishMsg(msg); err != nil {
				t.Error(err)
			}
		}
	}
	const want = `grove.changed.a%2Eb.x zxid=0x1 ""
grove.changed.a%2Eb zxid=0x3 ""
grove.changed.a%2Eb.x.y zxid=0x5 ""
`
	if got, err := natsTail(t.Context(), &notify{call: publish}, "--url", url, "--login", "ben:other", "-n", "3", "/a.b"); err != nil || got != want {
		t.Errorf("%q, %v", got, err)
	}
}

func TestNatsTailSaysWhenASubjectCanMatchNothing(t *testing.T) {
	for text, want := range map[string]string{
		"grove.>": "", ">": "", "grove.gap": "", "grove.*.app.>": "", "grove.deleted.>": "", "*.*.app": "", "/": "", "/app/a b": "",

		"config":          "can match nothing that Grove publishes; give a path",
		"app/config":      "a path begins with a slash, as in /app/config",
		"grove.config":    "can match nothing that Grove publishes",
		"grove.created":   "can match nothing that Grove publishes",
		"grove.*./config": "can match nothing that Grove publishes",
		"grove.config.>":  "unless the server's nats.subject is grove.config;",
		"grve.*.app":      "unless the server's nats.subject is grve;",
		"grove.*.grove.>": "does not publish the nodes below /grove",
		"/grove/history":  "does not publish the nodes below /grove",
		"/app/":           "must not end with /",
		"/app/**":         "has no wildcards",
	} {
		_, said, err := parseSelection(text, defaultPrefix)
		if err != nil {
			said = err.Error()
		}
		if err != nil && !strings.HasPrefix(text, "/") {
			t.Errorf("%s: a subject gets only a warning, not the error %v", text, err)
		}
		if !strings.Contains(said, want) || want == "" && said != "" {
			t.Errorf("%s: %q, want %q", text, said, want)
		}
	}
	if s, warning, err := parseSelection("/app/db", "a.b"); s.subject != "a.b.*.app.>" || warning != "" || err != nil {
		t.Errorf("with another prefix: %+v, %q, %v", s, warning, err)
	}
}

// A subscription with two filters says when it has lost a message, and when its connection has ended.
func TestJointSubscriptionReportsItsEnd(t *testing.T) {
	_, conn := natsServer(t)
	conn.SetErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})
	s, err := subscribe(conn, []string{"a", "a.>"})
	if err != nil {
		t.Fatal(err)
	}
	for range nats.DefaultMaxChanLen + 1 {
		_ = conn.Publish("a.b", nil) // otherwise Flush fails
	}
	if err := conn.Flush(); err != nil {
		t.Fatal(err)
	}
	if _, err := s.NextMsgWithContext(t.Context()); !errors.Is(err, nats.ErrSlowConsumer) {
		t.Errorf("after too many messages: %v", err)
	}
	conn.Close()
	if _, err := s.NextMsgWithContext(t.Context()); !errors.Is(err, nats.ErrConnectionClosed) {
		t.Errorf("after the end: %v", err)
	}
}
