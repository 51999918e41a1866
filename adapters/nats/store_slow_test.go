//go:build slow

package nats

import (
	"bytes"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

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

func TestConsumerGoesOnWhenAllCopiesAreDamaged(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	start := func(path string) {
		for i := range c.adapters {
			c.runWith(i, map[string]any{"relay": c.relays[i].Setting(), "snapshot": false, "paths": []string{path}})
		}
	}
	start("/**")
	c.write("a", 10)
	conn, consumer := durable(t, c.url(0), "mine")
	same(t, "before", take(t, consumer, 10), written("a", 0, 10))
	const block = "cluster/jetstream/$G/streams/GROVE/msgs/1.blk"
	for _, dir := range c.stores {
		until(t, "a copy", func() bool { return len(filesWith(filepath.Join(dir, block), "grove.created.a9")) > 0 })
	}
	conn.Close()
	for i := range c.adapters {
		c.stop(i)
		damageFile(t, filepath.Join(c.stores[i], block), 100, 1)
	}
	start("/b0") // so the new stream is shorter, as with a change log that has lost its start
	_, consumer = durable(t, strings.Join([]string{c.url(0), c.url(1), c.url(2)}, ","), "mine")
	same(t, "after the repair", take(t, consumer, 1), []string{"grove.gap"})
	c.write("b", 1)
	next := take(t, consumer, 1)
	if next[0] == "grove.gap" { // the publisher repeats a gap if it could not clear the stream's mark
		next = take(t, consumer, 1)
	}
	same(t, "the next change", next, written("b", 0, 1))
}
