package soak

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// counter is a node in which one client counts up.
type counter struct {
	path   string
	told   atomic.Int64  // the highest number that was acknowledged
	backs  atomic.Int64  // how often somebody saw it go back
	undone atomic.Int64  // how often a write showed that acknowledged ones before it were gone
	era    *atomic.Int64 // how often older data were restored
	writes atomic.Int64
	reads  atomic.Int64
	think  time.Duration // between two calls of a client
	gap    *writeGap
}

func newCounter(id int, think time.Duration, gap *writeGap, era *atomic.Int64) *counter {
	return &counter{path: fmt.Sprintf("/soak/counter-%d", id), think: think, gap: gap, era: era}
}

// count counts up until ctx ends. Each write hides the loss of earlier ones from a reader, so count checks
// that the version of the node has grown.
func (c *counter) count(ctx context.Context, servers client.Config) {
	link := &link{servers: servers}
	defer link.close()
	var version int32 // after the last acknowledged write
	var of int64      // the era in which that write was sent
	for next := int64(0); ctx.Err() == nil; {
		k, err := link.client(ctx)
		if err != nil {
			continue
		}
		next++
		era := c.era.Load()
		call, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTime)
		stat, err := k.Set(call, c.path, []byte(strconv.FormatInt(next, 10)), sdk.AnyVersion)
		cancel()
		if errors.Is(err, sdk.CodeNoNode) { // a new node begins with version 0 again
			link.check(makeNode(ctx, k, c.path))
		}
		if err == nil {
			if stat.Version <= version && of == c.era.Load() {
				c.undone.Add(1)
			}
			version, of = stat.Version, era
			c.told.Store(next)
			c.writes.Add(1)
			c.gap.acknowledged()
		}
		link.check(err)
		time.Sleep(c.think)
	}
}

// watch reads the counter again and again until ctx ends. One client never sees it go back, over whatever nodes it is
// moved, as long as its session lives: servers that have seen less than it refuse it.
func (c *counter) watch(ctx context.Context, servers client.Config) {
	link := &link{servers: servers}
	defer link.close()
	var of *client.Client
	var seen int64
	for ctx.Err() == nil {
		k, err := link.client(ctx)
		if err != nil {
			continue
		}
		if k != of {
			of, seen = k, 0
		}
		now, err := c.read(ctx, k)
		switch {
		case err != nil:
		case now < seen:
			c.backs.Add(1)
		default:
			seen = now
		}
		link.check(err)
		time.Sleep(c.think)
	}
}

// read is the number that the client's server has; 0 before the first.
func (c *counter) read(ctx context.Context, k *client.Client) (int64, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTime)
	defer cancel()
	c.reads.Add(1)
	data, _, err := k.Get(ctx, c.path)
	switch {
	case errors.Is(err, sdk.CodeNoNode):
		return 0, nil
	case err != nil:
		return 0, err
	}
	if len(data) == 0 {
		return 0, nil
	}
	return strconv.ParseInt(string(data), 10, 64)
}

// lost reports whether a number that was acknowledged is gone, now that nobody counts any more.
func (c *counter) lost(ctx context.Context, servers client.Config) (bool, error) {
	var now int64
	err := readAtEnd(ctx, servers, func(k *client.Client) (err error) {
		if err = k.Sync(ctx, c.path); err == nil {
			now, err = c.read(ctx, k)
		}
		return err
	})
	return now < c.told.Load(), err
}
