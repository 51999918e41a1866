package kv

import (
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Delete markers go when they are many and a watcher has seen them, or when they are old. A key that came back stays.
func TestMarkersArePurged(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		ctx, log := t.Context(), slog.New(slog.DiscardHandler)
		server := must(embedded.Start(embedded.Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: t.TempDir(), Subject: "grove"}, log, nil))
		defer server.Stop()
		conn := must(server.ConnectAsPublisher())
		defer conn.Close()
		config := Config{Conn: conn, JetStream: must(jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute))), Bucket: "tree", Owned: true, Log: log}
		b := must(openBucket(ctx, config, new(atomic.Int64)))
		watcher := must(b.stream.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "slow", AckPolicy: jetstream.AckNonePolicy}))
		const markers = keptMarkers + 20
		for i := range markers + 1 {
			if err := b.remove(ctx, fmt.Sprint("k", i), 1); err != nil {
				t.Fatal(err)
			}
		}
		if err := b.put(ctx, "k0", []byte("back"), 2); err != nil {
			t.Fatal(err)
		}
		b = must(openBucket(ctx, config, new(atomic.Int64))) // a restart forgets no marker
		expect := func(when string, after time.Duration, want uint64) {
			t.Helper()
			if err := b.purgeDue(ctx, time.Now().Add(after), time.Now().Add(time.Hour)); err != nil {
				t.Fatal(err)
			}
			if got := must(b.stream.Info(ctx)).State.Msgs - 1; got != want {
				t.Fatalf("%s: %d markers, want %d", when, got, want)
			}
		}
		read := func(n int) {
			for range must(watcher.Fetch(n)).Messages() {
			}
		}
		expect("the watcher has read nothing", minMarkerAge, markers)
		read(5)
		expect("the markers are new", -time.Minute, markers)
		expect("the watcher has read five", minMarkerAge, markers-5)
		read(100)
		expect("the watcher has read more", minMarkerAge, keptMarkers)
		expect("the markers are old", maxMarkerAge, 0)
		if len(b.entries) != 1 || !b.entries["k0"].has([]byte("back")) {
			t.Errorf("the bucket remembers %d keys", len(b.entries))
		}
	})
}
