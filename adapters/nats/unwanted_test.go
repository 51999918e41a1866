package nats_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

// changeCounter counts the changes that the feeds without a login return.
type changeCounter struct {
	*core.Node
	changes atomic.Int64
}

func (h *changeCounter) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	opened, err := h.Node.Follow(ctx, want)
	return changeCountingFeed{opened, &h.changes}, err
}

type changeCountingFeed struct {
	sdk.Feed
	changes *atomic.Int64
}

func (f changeCountingFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	n, err := f.Feed.Next(ctx, dst)
	for _, txn := range dst[:n] {
		f.changes.Add(int64(len(txn.Changes)))
	}
	return n, err
}

func TestDirectPublisherReadsOnlyWantedChanges(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{})
		host := &changeCounter{Node: o.node}
		o.adapter = start(t, host, []string{"feed", "read", "as:ip", "streams"}, map[string]any{"rest": true, "store_dir": t.TempDir(), "listen": "127.0.0.1:0"})
		await(t, "the adapter listens", func() bool { o.url, _ = o.adapter.Ready(); return o.url != "" })
		conn := o.connect("")
		await(t, "the adapter publishes", o.adapter.publishes)
		sleeps := func() {
			t.Helper()
			for range 5 {
				host.changes.Store(0)
				o.write("/other", "")
				time.Sleep(10 * time.Millisecond)
				synctest.Wait()
			}
			if n := host.changes.Load(); n > 0 {
				t.Fatalf("the adapter reads a change that nobody wants %d times", n)
			}
		}
		for i := range 3 {
			sleeps()
			plain := subscribe(t, conn, fmt.Sprint("grove.*.n", i))
			o.write(fmt.Sprint("/n", i), "")
			hears(t, "a new subscriber", plain, fmt.Sprint("grove.created.n", i, "="))
		}
		sleeps()
		late := subscribe(t, conn, "grove.*.other")
		fresh, err := jetStream(t, conn).CreateConsumer(untilHang(t), "GROVE", jetstream.ConsumerConfig{DeliverPolicy: jetstream.DeliverNewPolicy})
		if err != nil {
			t.Fatal(err)
		}
		o.write("/other", "new")
		hears(t, "a subscriber from just before the stream", late, "grove.changed.other=new")
		takes(t, fresh, "changed.other=new")
	})
}
