//go:build slow

package nats

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// form starts the adapter of a node, whose server is alone if too few others can join it.
func (c *cell) form(i int) {
	c.runWith(i, map[string]any{"relay": c.relays[i].Setting(), "form": true})
}

// joined reports whether the server of a node is a part of the group, with nothing left to move.
func (c *cell) joined(i int) bool {
	_, clustered := os.Stat(filepath.Join(c.stores[i], "cluster"))
	_, standalone := os.Stat(filepath.Join(c.stores[i], "jetstream"))
	_, founding := os.Stat(filepath.Join(c.stores[i], "founding"))
	return clustered == nil && errors.Is(standalone, os.ErrNotExist) && errors.Is(founding, os.ErrNotExist)
}

// askUntil repeats an operation with the adapter's identity until it has a result. A busy node may lose its leader.
func (c *cell) askUntil(op sdk.Op, want sdk.Code) {
	c.t.Helper()
	ctx := c.t.Context()
	own := treeclient.NewOwnHost(ctx, c.host(0), slog.New(slog.DiscardHandler))
	defer own.Close()
	until(c.t, fmt.Sprint(op.Kind, " of ", op.Path, " gives ", want), func() bool {
		session, err := treeclient.Open(ctx, own)
		if err != nil {
			return false
		}
		defer session.Close(ctx)
		reply, err := session.Call(ctx, op)
		return err == nil && reply.Code == want
	})
}

// Two servers with their own streams publish alone until the third comes. Then they become one group, and their durable
// consumers continue.
func TestServersFormAGroup(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	for i := range 2 {
		c.run(i, false)
		c.url(i)
		c.stop(i)
		c.form(i)
	}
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

// A restore of an older backup takes the founders out of the tree, while two servers keep their folders. The third has none,
// and joins them.
func TestServerJoinsAfterARestoreWithoutFounders(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	for i := range c.adapters {
		c.form(i)
	}
	for i := range c.adapters {
		until(t, fmt.Sprint("server ", i, " joined"), func() bool { return c.joined(i) })
	}
	founders := c.adapters[0].settings.treeDir() + "/founders"
	c.askUntil(sdk.Op{Kind: sdk.OpGetData, Path: founders}, sdk.OK)
	for i := range c.adapters {
		c.stop(i)
	}
	c.askUntil(sdk.Op{Kind: sdk.OpDelete, Path: founders, Version: sdk.AnyVersion}, sdk.CodeNoNode)
	c.stores[2] = t.TempDir()
	for i := range c.adapters {
		c.form(i)
	}
	until(t, "the third server joined again", func() bool { return c.joined(2) })
}
