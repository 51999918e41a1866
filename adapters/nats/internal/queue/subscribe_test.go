package queue

import (
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk"
)

func TestAMemberGetsNoRequestsDuringItsOutage(t *testing.T) {
	s, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	defer s.Shutdown()
	conn, err := nats.Connect("", nats.InProcessServer(s), nats.Timeout(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	var outages sdk.OutageSignal
	stop, err := Subscribe(conn, &outages, "get", "members", func(m *nats.Msg) { _ = m.Respond(nil) })
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	await := func(outage sdk.Outage, want error) {
		outages.Set(outage)
		for began := time.Now(); ; {
			_, err := conn.Request("get", nil, time.Minute) // a request that is dropped uses up the time
			if errors.Is(err, want) {
				return
			} else if time.Since(began) >= time.Minute {
				t.Fatalf("in the state %q a request gets %v, want %v", string(outage), err, want)
			}
		}
	}
	await(sdk.NoOutage, nil)
	await(sdk.OutageRepairing, nats.ErrNoResponders)
	await(sdk.NoOutage, nil)
}
