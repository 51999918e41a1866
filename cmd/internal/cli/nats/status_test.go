package nats

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/micro"

	adapter "github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/cli"
)

func TestNatsStatus(t *testing.T) {
	defer func(usual time.Duration) { replyGap = usual }(replyGap)
	replyGap = 2 * time.Second
	url, conn := natsServer(t, 0)
	status := func(json bool) (string, error) {
		var out bytes.Buffer
		env := cli.NewEnv(nil, &out, &out)
		env.Conn.Timeout, env.Out.JSON = time.Minute, json
		err := printStatus(t.Context(), env, target{url: url})
		return out.String(), err
	}
	if _, err := status(false); err == nil || !strings.Contains(err.Error(), "no publisher of Grove answers at") {
		t.Errorf("without a publisher: %v", err)
	}
	for _, m := range []adapter.Metrics{
		{Node: "n2", Why: "not connected"}, {Node: "n1", Publishes: true, Zxid: 31, LagZxid: 5, LagMillis: 1500, Messages: 7, Strays: 3},
	} {
		service, err := micro.AddService(conn, micro.Config{
			Name: "grove", Version: "1.0.0", StatsHandler: func(*micro.Endpoint) any { return m },
		})
		if err != nil {
			t.Fatal(err)
		}
		err = service.AddEndpoint("status", micro.HandlerFunc(func(micro.Request) {}), micro.WithEndpointSubject("asks."+m.Node))
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := conn.Flush(); err != nil {
		t.Fatal(err)
	}
	const want = "NODE  PUBLISHES  ZXID  LAG  BEHIND  MESSAGES  GAPS  SKIPPED  STRAYS  NOTE\n" +
		"n1    true       0x1f  5    1.5s    7         0     0        3       -\n" +
		"n2    false      0x0   0    0s      0         0     0        0       not connected\n"
	if got, err := status(false); err != nil || got != want {
		t.Errorf("%v\n%swant\n%s", err, got, want)
	}
	if got, err := status(true); err != nil || !strings.HasPrefix(got, `[{"node":"n1","publishes":true,`) {
		t.Errorf("%s, %v", got, err)
	}
}

// A member stands by for a publisher that does not answer.
func TestNatsStatusWithoutPublisher(t *testing.T) {
	var out bytes.Buffer
	err := printPublishers(cli.NewEnv(nil, &out, &out).Out, []adapter.Metrics{{Node: "n2", Why: "no\nleader", Copies: "n1 is offline"}})
	if want := " no; leader; n1 is offline\nNothing is published: "; err != nil || !strings.Contains(out.String(), want) {
		t.Errorf("%v\n%swant %q", err, &out, want)
	}
}
