package backlog

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

func TestAMessageCountsAsManyBytesAsTheServerSays(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		b := startBroker(t, 0)
		_, err := b.js.CreateStream(t.Context(), spec.Config(1))
		check(t, err)
		msg := stored{"grove.created.a", []byte("NATS/1.0\r\nA: b\r\n\r\n"), []byte("body")}
		_, err = b.js.PublishMsg(t.Context(), &nats.Msg{Subject: msg.subject, Header: nats.Header{"A": {"b"}}, Data: msg.body})
		check(t, err)
		if got := b.stream().CachedInfo().State.Bytes; got != msg.size() {
			t.Errorf("the server counts %d bytes, and the backlog %d", got, msg.size())
		}
	})
}
