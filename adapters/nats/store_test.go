package nats

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"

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

// filesWith returns the files below a folder that contain a text.
func filesWith(dir, text string) (files []string) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { // a running server may delete files
		if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(text)) {
			files = append(files, path)
		}
		return nil
	})
	return files
}

func isRepaired(a *adapter) bool {
	return a.Metrics()[0].Value > 0 && strings.Contains(a.store.Warning(), "was damaged")
}

// A block is damaged while the server is stopped, and later while it runs. The stream gets all changes again. Only the
// running server can have skipped a message, so only then a gap follows.
func TestDamagedStreamIsPublishedAgain(t *testing.T) {
	Parallel(t)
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
}

// Nats-server cuts a block by itself when it reads a damaged length. The rest looks intact.
func TestServerCutsABlock(t *testing.T) {
	Parallel(t)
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

// All members of a NATS cluster turn encryption on at once, so none can copy from another. One member's files are then
// damaged while it is stopped, and another's while it runs.
func TestClusterIsEncryptedAndRepaired(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	start := func(i int, key string) {
		c.runWith(i, map[string]any{"relay": c.relays[i].Setting(), "store_key": key, "snapshot": false})
	}
	for i := range c.adapters {
		start(i, "")
	}
	c.write("a", 10)
	conn, consumer := durable(t, c.url(0), "mine")
	same(t, "in clear text", take(t, consumer, 5), written("a", 0, 5))
	js, err := jetstream.New(conn)
	if err != nil {
		t.Fatal(err)
	}
	blocks := func(i int) []string {
		return filesWith(filepath.Join(c.stores[i], "cluster/jetstream/$G/streams"), "grove.created.a9")
	}
	until(t, "three copies", func() bool { return len(blocks(0)) > 0 && len(blocks(1)) > 0 && len(blocks(2)) > 0 })
	until(t, "the stream has all its replicas", func() bool { // otherwise the damage would hit one of only two
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		stream, err := js.Stream(ctx, "GROVE")
		return err == nil && c.holds(3, stream.CachedInfo().Cluster)
	})
	conn.Close()
	for i := range c.adapters {
		c.stop(i)
	}
	const block = "cluster/jetstream/$G/streams/GROVE/msgs/1.blk"
	damageFile(t, filepath.Join(c.stores[1], block), 100, 1)
	for i := range c.adapters {
		start(i, "k")
	}
	_, consumer = durable(t, strings.Join([]string{c.url(0), c.url(1), c.url(2)}, ","), "mine")
	got := take(t, consumer, 1)
	if got[0] == "grove.created.a4" { // the last acknowledgement was not stored yet
		got = take(t, consumer, 1)
	}
	same(t, "encrypted", append(got, take(t, consumer, 4)...), written("a", 5, 10))
	if !isRepaired(c.adapters[1]) || isRepaired(c.adapters[0]) || isRepaired(c.adapters[2]) {
		t.Error("only the second member must report damage")
	}
	size := func(i int) (bytes int64) {
		files, _ := filepath.Glob(filepath.Join(c.stores[i], filepath.Dir(block), "*.blk")) // the pattern is valid
		for _, file := range files {
			if info, err := os.Stat(file); err == nil {
				bytes += info.Size()
			}
		}
		return bytes
	}
	hasCopy := func(i int) bool { return size(i) == size(0) }
	until(t, "the second member has copied the stream", func() bool { return hasCopy(1) })

	damageFile(t, filepath.Join(c.stores[2], block), 100, 1)
	until(t, "repair", func() bool { return isRepaired(c.adapters[2]) })
	until(t, "the consumer learns of a gap", func() bool { return take(t, consumer, 1)[0] == "grove.gap" })
	until(t, "the third member has copied the stream", func() bool { return hasCopy(2) })
	for _, dir := range c.stores {
		if files := filesWith(dir, "grove.created"); len(files) > 0 {
			t.Errorf("clear text in %v", files)
		}
	}
}
