package accountstreams

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
)

func TestSharedStreamGetsAGapOnlyForReadersWithItsOwnNumbers(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		must := func(errs ...error) {
			t.Helper()
			if err := errors.Join(errs...); err != nil {
				t.Fatal(err)
			}
		}
		dir, spec := t.TempDir(), publisher.StreamSpec{Name: "GROVE", Prefix: "grove"}
		server, err := embedded.Start(embedded.Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: dir, Subject: "grove"}, slog.New(slog.DiscardHandler), nil)
		must(err)
		defer server.Stop()
		conn, err := server.ConnectAsPublisher()
		must(err)
		defer conn.Close()
		js, err := jetstream.New(conn)
		must(err)
		shared, err := js.CreateStream(t.Context(), spec.Config(1))
		must(err)
		s := reconciler{run: &run{Config: Config{Shared: js, Stream: spec, Disk: embedded.Disk{Dir: dir}}}}
		for i, c := range []struct {
			first   uint64
			durable string
			gap     bool
		}{{publisher.UnusedAccountSequence(), "", false}, {0, "worker", false}, {0, "", true}} {
			account, err := server.StreamAccounts().Open(int64(i + 1))
			must(err)
			config := spec.Config(1)
			config.FirstSeq = c.first
			stream, err := account.JetStream.CreateStream(t.Context(), config)
			must(err)
			_, err = stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: c.durable})
			must(err, s.oweGapForOverlap(t.Context(), account))
			info, err := shared.Info(t.Context())
			must(err)
			if owed := info.Config.Metadata["grove.gap"] != ""; owed != c.gap {
				t.Errorf("%+v: a gap is owed: %v", c, owed)
			}
		}
	})
}
