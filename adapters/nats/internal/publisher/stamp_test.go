package publisher

import (
	"bytes"
	"log/slog"
	"reflect"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/sdk"
)

// embeddedTarget returns the stream of a new embedded server, which an earlier release has created.
func embeddedTarget(t *testing.T) Target {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	server, err := embedded.Start(embedded.Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: dir, Subject: "grove"},
		slog.New(slog.DiscardHandler), nil)
	must(err)
	t.Cleanup(server.Stop)
	conn, err := server.ConnectAsPublisher()
	must(err)
	t.Cleanup(conn.Close)
	piped, pipe, err := server.ConnectPipe()
	must(err)
	t.Cleanup(piped.Close)
	js, err := jetstream.New(conn)
	must(err)
	spec := StreamSpec{Name: "GROVE", Prefix: "grove"}
	_, err = js.CreateStream(t.Context(), spec.Config(1))
	must(err)
	spec.Owned = true
	stream, err := EnsureStream(t.Context(), js, spec)
	must(err)
	signer, err := message.StoredSigner(dir)
	must(err)
	return Target{Conn: conn, Sender: NewPipeSender(pipe), Stream: stream, Signer: signer}
}

func TestEmbeddedStreamForgetsIDsSoon(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		if got := embeddedTarget(t).Stream.CachedInfo().Config.Duplicates; got != duplicateWindow {
			t.Errorf("the duplicate window is %v", got)
		}
	})
}

// Messages that go through the pipe are stored as a Stamper says, with signatures that a reader of their headers accepts.
func TestPipeStoresMessagesAsStamped(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		target := embeddedTarget(t)
		a, err := newAppender(target, 0, func(uint64) (uint64, error) { return 0, target.Conn.Flush() })
		if err != nil {
			t.Fatal(err)
		}
		defer a.close()
		format := message.Format{Prefix: "grove", Cluster: "paris", MaxPayload: 8 << 20, Details: true}
		txn := &sdk.Transaction{Zxid: 1<<32 + 7, Changes: []sdk.Change{
			{Kind: sdk.Created, Path: "/a: b/ü", Data: []byte("one\r\ntwo")},
			{Kind: sdk.Changed, Path: "/large", Data: bytes.Repeat([]byte("x"), 3*pipeBytes), Version: 3},
			{Kind: sdk.Created, Path: "/private", Data: []byte("secret"), Private: true},
			{Kind: sdk.Deleted, Path: "/" + strings.Repeat("long", 5000)},
		}}
		messages := []*message.Message{format.Gap(0, 5, true)}
		for index := range txn.Changes {
			messages = append(messages, format.Change(txn, index))
		}
		for rest, n := messages, 0; len(rest) > 0; rest = rest[n:] {
			if n, err = a.append(rest); err != nil {
				t.Fatal(err)
			}
		}
		stamper := Stamper{Signer: target.Signer}
		for i, w := range messages {
			got, err := target.Stream.GetMsg(t.Context(), uint64(i+1))
			if err != nil {
				t.Fatal(err)
			}
			header, err := nats.DecodeHeadersMsg(stamper.Header(w, got.Sequence))
			if err != nil || got.Subject != w.Subject || !bytes.Equal(got.Data, w.Data) || !reflect.DeepEqual(got.Header, header) {
				t.Errorf("message %d is %s %.200v, want %s %.200v (%v)", i+1, got.Subject, got.Header, w.Subject, header, err)
			}
			if at, ok := target.Signer.Verify(got.Sequence, got.Header); !ok || at != w.At {
				t.Errorf("message %d is at %+v, want %+v; signed: %v", i+1, at, w.At, ok)
			}
		}
	})
}
