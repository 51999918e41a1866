package nats

import (
	"testing"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

// The limit follows the settings when the server starts again.
func TestLimitOfTheEmbeddedStream(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		tree, dir := newTree(), t.TempDir()
		tree.grow(10)
		for _, limit := range []int64{64 << 20, 48 << 20} {
			a := run(t, configured(t, map[string]any{"store_dir": dir, "listen": "127.0.0.1:0", "max_bytes": limit}), tree)
			until(t, "ready", func() bool { _, err := a.Ready(); return err == nil })
			where, _ := a.Ready()
			stream, err := jsAt(t, where).Stream(t.Context(), "GROVE")
			if err != nil {
				t.Fatal(err)
			}
			if got := stream.CachedInfo().Config.MaxBytes; got != limit {
				t.Errorf("the stream takes %d bytes, want %d", got, limit)
			}
			a.stop(t)
		}
	})
}

// A disk whose free space is less than the limit of the stream, so that nats-server by itself would refuse it.
func TestStreamOnASmallDisk(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		const moreThanAnyDisk = int64(1) << 56
		tree := newTree()
		tree.grow(10)
		a := run(t, configured(t, map[string]any{"store_dir": dir, "listen": "127.0.0.1:0", "max_bytes": moreThanAnyDisk}), tree)
		until(t, "ready", func() bool { _, err := a.Ready(); return err == nil })
		where, _ := a.Ready()
		until(t, "all stored", func() bool { return stored(jsAt(t, where)) == uint64(len(tree.wants())) })
		a.stop(t)
	})
}
