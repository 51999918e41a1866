package publisher

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/sdk"
)

// openStream starts a NATS server that has an empty stream.
func openStream(t *testing.T) (jetstream.JetStream, jetstream.Stream) {
	t.Helper()
	config := embedded.Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: t.TempDir(), Subject: "grove"}
	server, err := embedded.Start(config, slog.New(slog.DiscardHandler), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Stop)
	conn, err := server.ConnectAsPublisher()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	stream, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "GROVE", Subjects: []string{"grove.>"}})
	if err != nil {
		t.Fatal(err)
	}
	return js, stream
}

// publishForeign publishes n unsigned messages. Half of them have a zxid.
func publishForeign(t *testing.T, js jetstream.JetStream, n int) {
	t.Helper()
	for i := range n {
		msg := nats.NewMsg("grove.created.flood")
		if i%2 == 0 {
			msg.Header.Set(message.HeaderZxid, fmt.Sprint(i))
		}
		if _, err := js.PublishMsgAsync(msg, jetstream.WithStallWait(time.Minute)); err != nil {
			t.Error(err)
		}
	}
	<-js.PublishAsyncComplete()
}

// The reader finds the position behind any number of foreign messages, and reads only a few more messages than those.
func TestTailReadsForeignMessagesOnce(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		js, stream := openStream(t)
		signer, err := message.SecretSigner("GROVE", "")
		if err != nil {
			t.Fatal(err)
		}
		txn := &sdk.Transaction{Zxid: 5, Changes: []sdk.Change{{Kind: sdk.Created, Path: "/a"}}}
		msg := message.Format{Prefix: "grove", MaxPayload: 1 << 20}.Change(txn, 0).NATS()
		msg.Header.Set(message.HeaderSignature, signer.Sign(1, msg.Header))
		if _, err := js.PublishMsg(t.Context(), msg); err != nil {
			t.Fatal(err)
		}
		for _, n := range []int{0, 1, 7, 100, 5000} {
			publishForeign(t, js, n)
			counted := &counting{Stream: stream}
			began := time.Now()
			end, err := tailReader{stream: counted, signer: signer, foundForeign: func(_, _ uint64) {}}.findTail(t.Context())
			t.Logf("behind %d foreign messages in %v", end.foreign, time.Since(began).Round(time.Microsecond))
			if err != nil || end.position.Zxid != 5 || end.last != end.foreign+1 || counted.asked.Load() > 9*int64(end.foreign+1) {
				t.Errorf("%+v after %d reads, %v", end, counted.asked.Load(), err)
			}
		}
	})
}

// counting counts the messages that are asked for.
type counting struct {
	jetstream.Stream
	asked atomic.Int64
}

func (c *counting) GetMsg(ctx context.Context, sequence uint64, options ...jetstream.GetMsgOpt) (*jetstream.RawStreamMsg, error) {
	c.asked.Add(1)
	return c.Stream.GetMsg(ctx, sequence, options...)
}
