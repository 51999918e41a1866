package nats_test

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

// A stream may take smaller messages than the NATS server. Larger data is cut, also when an operator changes the limit while
// the adapter publishes, and nothing after it is missing.
func TestStreamWithALargestMessage(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		js := jetStream(t, connect(t, ns.ClientURL()))
		limit := func(bytes int32) {
			t.Helper()
			config := jetstream.StreamConfig{Name: "GROVE", Subjects: []string{"grove.>"}, MaxMsgSize: bytes}
			if _, err := js.CreateOrUpdateStream(t.Context(), config); err != nil {
				t.Fatal(err)
			}
		}
		limit(2000)
		w := openWriter(t, node)
		large := strings.Repeat("x", 6000)
		start(t, node, grants, map[string]any{"url": ns.ClientURL()})
		wants := []struct {
			limit    int32
			data     string
			min, max int // bytes that are published
		}{
			{2000, large, 1000, 2000}, {2000, "small", 5, 5}, {4000, large, 3000, 4000}, {1000, large, 100, 1000}, {1000, "small", 5, 5}, {-1, large, 6000, 6000},
		}
		for i, want := range wants {
			limit(want.limit)
			w.create("/n"+string(rune('0'+i)), want.data)
			list := stream(t, ns.ClientURL(), uint64(i+1))
			last := list[len(list)-1]
			size, cut := len(last.Data()), last.Headers().Get("Grove-Truncated") == "true"
			if len(list) != i+1 || size < want.min || size > want.max || cut != (size < len(want.data)) {
				t.Errorf("with a limit of %d: %d messages, the last has %d bytes, cut %v; want %+v", want.limit, len(list), size, cut, want)
			}
		}
	})
}

// A bucket may have a largest value. Larger data has no key, and the other keys stay up to date.
func TestBucketWithALargestValue(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		js := jetStream(t, connect(t, ns.ClientURL()))
		limit := func(bytes int32) {
			t.Helper()
			if _, err := js.CreateOrUpdateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "tree", MaxValueSize: bytes}); err != nil {
				t.Fatal(err)
			}
		}
		limit(1000)
		w := openWriter(t, node)
		w.create("/app", "")
		w.create("/app/a", "a")
		start(t, node, grants, map[string]any{"url": ns.ClientURL(), "kv": "tree", "kv_path": "/app"})
		shows(t, ns.ClientURL(), map[string]string{"a": "a"})
		large := strings.Repeat("x", 2000)
		w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/app/a", Data: []byte(large)})
		w.create("/app/b", "b")
		shows(t, ns.ClientURL(), map[string]string{"b": "b"})
		limit(3000)
		w.create("/app/c", large)
		shows(t, ns.ClientURL(), map[string]string{"b": "b", "c": large})
		limit(500)
		w.create("/app/d", large)
		w.create("/app/e", "e")
		shows(t, ns.ClientURL(), map[string]string{"b": "b", "c": large, "e": "e"})
	})
}

// A stream that cannot even take a mark for a change that is left out is refused with the reason.
func TestStreamForTinyMessages(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		js := jetStream(t, connect(t, ns.ClientURL()))
		config := jetstream.StreamConfig{Name: "GROVE", Subjects: []string{"grove.>"}, MaxMsgSize: 100}
		if _, err := js.CreateStream(t.Context(), config); err != nil {
			t.Fatal(err)
		}
		a := start(t, node, grants, map[string]any{"url": ns.ClientURL()})
		if err := <-a.done; err == nil || !strings.Contains(err.Error(), "raise max_msg_size") {
			t.Errorf("%v", err)
		}
	})
}
