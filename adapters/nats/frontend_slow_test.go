//go:build slow

package nats

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/sdk"
)

// What the server would refuse for its size is cut, and says so; it must not stop what comes after.
func TestLargeDataAndPathAreCut(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		server, tree := newServer(t), newTree()
		run(t, configured(t, map[string]any{"url": server.url()}), tree)
		js := server.js()
		long := "/" + strings.Repeat("€", 16<<10)
		tree.add(
			sdk.Change{Kind: sdk.Changed, Path: "/large", Data: make([]byte, testPayload)},
			sdk.Change{Kind: sdk.Changed, Path: long, Data: []byte("x")},
			sdk.Change{Kind: sdk.Changed, Path: "/a"},
		)
		until(t, "all stored", func() bool { return stored(js) == 3 })
		stream, err := js.Stream(t.Context(), "GROVE")
		if err != nil {
			t.Fatal(err)
		}
		for i, want := range []struct{ cut, cutPath string }{{"true", ""}, {"", "true"}, {"", ""}} {
			msg, err := stream.GetMsg(t.Context(), uint64(i+1))
			if err != nil {
				t.Fatal(err)
			}
			if got := msg.Header.Get(message.HeaderTruncated); got != want.cut {
				t.Errorf("message %d: %s %q", i+1, message.HeaderTruncated, got)
			}
			if got := msg.Header.Get("Grove-Path-Truncated"); got != want.cutPath {
				t.Errorf("message %d: %s %q", i+1, "Grove-Path-Truncated", got)
			}
			if i == 0 && len(msg.Data) < testPayload-1024 {
				t.Errorf("cut to %d bytes", len(msg.Data))
			}
		}
	})
}
