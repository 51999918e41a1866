package nats_test

import (
	"context"
	"strings"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/internal/sleep"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

// A restore leaves NATS with an empty directory.
func TestWatchContinuesInEachReplacedBucket(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		settings := map[string]any{"kv": "tree", "kv_path": "/app"}
		o := openTeams(t, settings)
		settings["listen"] = strings.TrimPrefix(o.url, "nats://")
		o.write("/app/a", "first")
		shows(t, o.url, map[string]string{"a": "first"})
		bucket, err := jetStream(t, connect(t, o.url, client.MaxReconnects(-1))).KeyValue(t.Context(), "tree")
		if err != nil {
			t.Fatal(err)
		}
		watch, err := bucket.WatchAll(t.Context(), jetstream.UpdatesOnly())
		if err != nil {
			t.Fatal(err)
		}
		var revision uint64
		receives := func(value string) {
			t.Helper()
			select {
			case entry := <-watch.Updates():
				if entry == nil || string(entry.Value()) != value || entry.Revision() <= revision || entry.Revision() >= 1<<53 {
					t.Fatalf("after revision %d the watch receives %+v, want %q", revision, entry, value)
				}
				revision = entry.Revision()
			case <-time.After(patience):
				t.Fatalf("the watch does not receive %q", value)
			}
		}
		for range 2 {
			o.write("/app/a", "changed")
			receives("changed")
			o.adapter.stop()
			o.write("/app/a", "restored")
			sleep.For(t.Context(), time.Second)
			o.serve(settings)
			receives("restored")
		}
	})
}

// memberWithoutQuorum cannot tell yet whether its cluster was restored.
type memberWithoutQuorum struct{ *core.Node }

func (m memberWithoutQuorum) Status(ctx context.Context) (sdk.Status, error) {
	status, err := m.Node.Status(ctx)
	status.Serving = false
	return status, err
}

func TestStreamOfAMemberWithoutQuorumReusesNoNumber(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		url := startServer(t, nil).ClientURL()
		start(t, memberWithoutQuorum{openNode(t, feed.Limits{})}, []string{"feed", "read"}, map[string]any{"url": url, "elect": false})
		conn := connect(t, url)
		await(t, "the stream exists", func() bool {
			_, err := jetStream(t, conn).Stream(t.Context(), "GROVE")
			return err == nil
		})
		if first := infoOfStream(t, conn).Config.FirstSeq; first <= 1 {
			t.Errorf("the stream begins at %d", first)
		}
	})
}
