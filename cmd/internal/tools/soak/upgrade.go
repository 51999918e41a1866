package soak

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// upgradeAndBack changes all nodes from the last release to this one and back, as an operator does: one after the other,
// the leader last, and the next one only when clients can use the one before. It ends early only with ctx.
func (t *trial) upgradeAndBack(ctx context.Context) error {
	for _, step := range []struct{ name, binary string }{{"upgrade", t.cfg.Binary}, {"downgrade", t.cfg.Previous}} {
		leader := t.leader()
		nodes := slices.DeleteFunc(slices.Clone(t.nodes), func(n *node) bool { return n == leader })
		for _, n := range append(nodes, leader) {
			t.gap.next()
			if err := t.change(ctx, n, step.binary); err != nil {
				return fmt.Errorf("%s: %s: %w", n.ID, step.name, err)
			}
			goOn := sleep.For(ctx, t.cfg.Every/2)
			gap := t.gap.next()
			fmt.Fprintf(t.cfg.Out, "%s  %s: %s, at most %v without an acknowledged write\n",
				time.Now().Format("15:04:05"), n.ID, step.name, gap.Round(time.Millisecond))
			t.faults[step.name]++
			t.longestGap = max(t.longestGap, gap)
			if !goOn {
				return nil
			}
		}
	}
	return nil
}

// change stops a node, starts it with another program, and waits until a client can open a session there.
func (c *cluster) change(ctx context.Context, n *node, binary string) error {
	if err := n.Stop(); err != nil {
		return err
	}
	n.Program = binary
	if err := c.start(n); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer cancel()
	for {
		k, err := client.Dial(ctx, client.Config{Servers: []string{n.ZooKeeper}, Timeout: sessionTime})
		if err == nil {
			_ = k.Close() // the session ends, now or by its time-out
			return nil
		}
		if !sleep.For(ctx, 20*time.Millisecond) {
			return errors.Join(fmt.Errorf("clients cannot open a session: see %s.log", n.Dir), err)
		}
	}
}

// other is the program with which a fault restarts a node: that of the other release, if the nodes change between two.
func (c *cluster) other(n *node) string {
	if c.cfg.PreviousNodes > 0 {
		return n.Program
	}
	if c.cfg.Previous != "" && n.Program == c.cfg.Binary {
		return c.cfg.Previous
	}
	return c.cfg.Binary
}

// writeGap measures the longest time without an acknowledged write.
type writeGap struct {
	mu      sync.Mutex // guards all below
	last    time.Time  // of the last write; zero before the first
	longest time.Duration
}

// acknowledged is called when a client got the answer to a write.
func (g *writeGap) acknowledged() {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	if !g.last.IsZero() {
		g.longest = max(g.longest, now.Sub(g.last))
	}
	g.last = now
}

// next gives the longest time since the last call, including one that has not ended yet.
func (g *writeGap) next() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	longest := g.longest
	if !g.last.IsZero() {
		longest = max(longest, time.Since(g.last))
	}
	g.longest = 0
	return longest
}
