//go:build slow

package soak

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// A server that elects a leader drops requests. This one drops those for a consumer; the test ends with the second.
func TestStreamCheckRepeatsALostRequest(t *testing.T) {
	s, err := server.NewServer(&server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, NoLog: true})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	defer s.Shutdown()
	if !s.ReadyForConnections(patience) {
		t.Fatal("the NATS server does not serve")
	}
	conn, err := nats.Connect(s.ClientURL(), nats.Timeout(patience))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var asked atomic.Int32
	if _, err := conn.Subscribe("$JS.API.>", func(m *nats.Msg) {
		if strings.Contains(m.Subject, "STREAM.INFO") {
			_ = m.Respond([]byte(`{"config": {"name": "GROVE"}}`))
		} else if asked.Add(1) == 2 {
			stop()
		}
	}); err != nil || conn.FlushTimeout(patience) != nil {
		t.Fatal(err, conn.LastError())
	}
	if _, err := (&streamCheck{events: &events{servers: s.ClientURL()}, changes: 1}).run(ctx); asked.Load() < 2 {
		t.Errorf("%d requests for a consumer: %v", asked.Load(), err)
	}
}
