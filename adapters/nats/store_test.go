package nats

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/adapters/nats/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// damageFile changes one byte of a file in place, as a disk would.
func damageFile(t *testing.T, file string, at int, bits byte) {
	t.Helper()
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := make([]byte, 1)
	if _, err = f.ReadAt(b, int64(at)); err == nil {
		_, err = f.WriteAt([]byte{b[0] ^ bits}, int64(at))
	}
	if err != nil {
		t.Fatal(err)
	}
}

func isRepaired(a *adapter) bool {
	return a.Metrics()[0].Value > 0 && strings.Contains(a.store.Warning(), "was damaged")
}

// A block is damaged while the server is stopped, and later while it runs. The stream gets all changes again. Only the
// running server can have skipped a message, so only then a gap follows.
func TestDamagedStreamIsPublishedAgain(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		tree, dir, address := newTree(), t.TempDir(), ReserveAddress(t)
		block := filepath.Join(dir, "jetstream/$G/streams/GROVE/msgs/1.blk")
		tree.grow(20)
		want := tree.wants()
		start := func() (*adapter, jetstream.JetStream) {
			f := configured(t, map[string]any{"store_dir": dir, "listen": address, "store_key": "k", "snapshot": false})
			f.store, _ = f.settings.newStore(10 * time.Millisecond)
			a := run(t, f, tree)
			until(t, "adapter ready", func() bool { _, err := a.Ready(); return err == nil })
			js := jsAt(t, "nats://"+address)
			until(t, "all stored", func() bool { return stored(js) == uint64(len(want)) })
			return a, js
		}
		a, _ := start()
		a.stop(t)
		damageFile(t, block, 1000, 1)
		a, js := start()
		if err := compare(contents(t, js), want); err != nil || !isRepaired(a) || a.Warning() == "" {
			t.Fatalf("%v; the warning is %q", err, a.Warning())
		}

		damageFile(t, block, 1000, 1)
		until(t, "repair", func() bool { return a.Metrics()[0].Value == 2 })
		until(t, "all stored, and a gap", func() bool { return stored(js) == uint64(len(want))+1 })
		got := messages(t, js)
		if gap := got[len(want)]; gap.Subject() != "grove.gap" || gap.Headers().Get("Grove-Gap-From") != "0" {
			t.Errorf("the last message is %s %v", gap.Subject(), gap.Headers())
		}
		if err := compare(contents(t, js)[:len(want)], want); err != nil {
			t.Error(err)
		}
	})
}

// Nats-server cuts a block by itself when it reads a damaged length. The rest looks intact.
func TestServerCutsABlock(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		tree, dir, address := newTree(), t.TempDir(), ReserveAddress(t)
		for i := range 30 {
			tree.add(sdk.Change{Kind: sdk.Created, Path: fmt.Sprint("/n", i), Data: make([]byte, 3000)})
		}
		start := func() (*adapter, jetstream.JetStream) {
			f := configured(t, map[string]any{"store_dir": dir, "listen": address, "max_bytes": 120_000, "snapshot": false}) // several blocks
			f.store, _ = f.settings.newStore(hangTimeout(t))                                                                 // the scrub never begins
			a := run(t, f, tree)
			until(t, "adapter ready", func() bool { _, err := a.Ready(); return err == nil })
			js := jsAt(t, "nats://"+address)
			until(t, "all stored", func() bool { return stored(js) == 30 })
			return a, js
		}
		a, _ := start()
		a.stop(t) // the server forgets the blocks that it has in memory
		a, js := start()
		damageFile(t, filepath.Join(dir, "jetstream/$G/streams/GROVE/msgs/2.blk"), 3, 0x40)
		stream, err := js.Stream(t.Context(), "GROVE")
		if err != nil {
			t.Fatal(err)
		}
		until(t, "repair", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second) // a server that restarts does not answer
			defer cancel()
			_, _ = stream.GetMsg(ctx, 15)
			return isRepaired(a)
		})
		until(t, "all stored, and a gap", func() bool { return stored(js) == 31 })
		if err := compare(contents(t, js)[:30], tree.wants()); err != nil {
			t.Error(err)
		}
	})
}

// An embedded server that never stops must not keep its process from being restarted.
func TestServerThatDoesNotStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := New()
		err := f.unlessStuck(func() error {
			time.Sleep(time.Hour)
			f.repairDue <- store.ErrDamaged
			<-t.Context().Done()
			return nil
		})
		if err == nil || errors.Is(err, store.ErrDamaged) { // Serve would start a second server
			t.Errorf("got %v, want an error that ends Serve", err)
		}
	})
}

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
