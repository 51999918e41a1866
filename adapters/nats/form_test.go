package nats

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// form starts the adapter of a node, whose server is alone until the others are ready.
func (c *cell) form(i int) {
	c.runWith(i, map[string]any{"relay": c.relays[i].Setting(), "form": true})
}

// joined reports whether the server of a node is a part of the group, with nothing left to move.
func (c *cell) joined(i int) bool {
	_, clustered := os.Stat(filepath.Join(c.stores[i], "cluster"))
	_, standalone := os.Stat(filepath.Join(c.stores[i], "jetstream"))
	return clustered == nil && errors.Is(standalone, os.ErrNotExist)
}

// Servers publish alone until all members are there. Then they become one group, and their durable consumers continue.
func TestServersFormAGroup(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	c.form(0)
	c.form(1)
	c.write("a", 20)
	_, first := durable(t, c.url(0), "first")
	same(t, "alone", take(t, first, 5), written("a", 0, 5))
	_, second := durable(t, c.url(1), "second")
	same(t, "alone", take(t, second, 10), written("a", 0, 10))
	if c.joined(0) || c.joined(1) {
		t.Error("two of three servers have formed a group")
	}
	c.form(2)
	for i := range c.adapters {
		until(t, fmt.Sprint("server ", i, " joined"), func() bool { return c.joined(i) })
	}
	c.write("b", 5)
	_, first = durable(t, c.url(2), "first")
	same(t, "the first", take(t, first, 20), slices.Concat(written("a", 5, 20), written("b", 0, 5)))
	_, second = durable(t, c.url(0), "second")
	same(t, "the second", take(t, second, 15), slices.Concat(written("a", 10, 20), written("b", 0, 5)))
}
