//go:build slow

package nats

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	adapter "github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/cli"
)

func TestNatsStatus(t *testing.T) {
	url, conn := natsServer(t)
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
	addPublisher(t, conn, adapter.Metrics{Node: "n1", Publishes: true}, 0)
	if err := conn.FlushTimeout(time.Minute); err != nil {
		t.Fatal(err)
	}
	if got, err := status(false); err != nil || !strings.Contains(got, "NOTE\nn1    true ") {
		t.Errorf("%s, %v", got, err)
	}
	if got, err := status(true); err != nil || !strings.HasPrefix(got, `[{"node":"n1","publishes":true,`) {
		t.Errorf("%s, %v", got, err)
	}
	_, err := conn.Subscribe("asks.n1.consumers", func(m *nats.Msg) {
		_ = m.Respond([]byte(`{"findings":[],"streams":[{"stream":7,"account":"ann","messages":3,"bytes":90,"consumers":1}]}`))
	})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := status(false); err != nil || !strings.HasSuffix(got, "LAST MESSAGE\n7 of ann  3         90     1          -\n") {
		t.Errorf("with a stream of an account: %s, %v", got, err)
	}
}
