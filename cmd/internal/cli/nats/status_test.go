package nats

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	adapter "github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// addPublisher answers each request for metrics after a delay.
func addPublisher(t *testing.T, conn *nats.Conn, m adapter.Metrics, delay time.Duration) {
	t.Helper()
	service, err := micro.AddService(conn, micro.Config{
		Name: "grove", Version: "1.0.0", StatsHandler: func(*micro.Endpoint) any { <-time.After(delay); return m },
	})
	if err == nil {
		err = service.AddEndpoint("status", micro.HandlerFunc(func(micro.Request) {}), micro.WithEndpointSubject("asks."+m.Node))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// The command waits long for the first reply, and then for as long as replies follow each other within replyGap.
func TestNatsStatusCollectsReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ns, err := natsserver.NewServer(&natsserver.Options{DontListen: true, NoSigs: true, NoLog: true, NoSystemAccount: true})
		if err != nil {
			t.Fatal(err)
		}
		ns.Start()
		defer ns.Shutdown()
		conn, err := nats.Connect("", nats.InProcessServer(ns), nats.NoReconnect())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		addPublisher(t, conn, adapter.Metrics{Node: "n2", Why: "not connected"}, time.Second)
		addPublisher(t, conn, adapter.Metrics{Node: "n1", Publishes: true, Zxid: 31, LagZxid: 5, LagMillis: 1500, Messages: 7, Strays: 3},
			time.Second+replyGap-time.Millisecond)
		publishers, err := fetchPublishers(t.Context(), conn, time.Minute)
		var out bytes.Buffer
		if err == nil {
			err = printPublishers(cli.NewEnv(nil, &out, &out).Out, publishers)
		}
		const want = "NODE  PUBLISHES  ZXID  LAG  BEHIND  MESSAGES  GAPS  SKIPPED  STRAYS  NOTE\n" +
			"n1    true       0x1f  5    1.5s    7         0     0        3       -\n" +
			"n2    false      0x0   0    0s      0         0     0        0       not connected\n"
		if err != nil || out.String() != want {
			t.Errorf("%v\n%swant\n%s", err, &out, want)
		}
	})
}

// A member stands by for a publisher that does not answer.
func TestNatsStatusWithoutPublisher(t *testing.T) {
	var out bytes.Buffer
	err := printPublishers(cli.NewEnv(nil, &out, &out).Out, []publisher{{Metrics: adapter.Metrics{Node: "n2", Why: "no\nleader", Copies: "n1 is offline"}}})
	if want := " no; leader; n1 is offline\nNothing is published: "; err != nil || !strings.Contains(out.String(), want) {
		t.Errorf("%v\n%swant %q", err, &out, want)
	}
}

func TestNatsStatusOfARestingServer(t *testing.T) {
	var out bytes.Buffer
	err := printPublishers(cli.NewEnv(nil, &out, &out).Out, []publisher{{Metrics: adapter.Metrics{Node: "n1", Resting: true}}})
	if want := " ready; the shared stream is filled at its first use, and subscriptions and the streams of accounts do not need it\n"; err != nil || !strings.HasSuffix(out.String(), want) {
		t.Errorf("%v\n%swant %q", err, &out, want)
	}
}
