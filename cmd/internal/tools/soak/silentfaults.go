package soak

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// silentFaults let a node fall silent while it sends. The fault lasts until the other nodes have taken a write.
var silentFaults = slices.Concat(
	atBoth(fault{name: "silent-message", do: (*cluster).silenceInMessage, undo: (*cluster).heal, nodes: 3, relay: true, lasts: brief}),
	[]fault{{name: "silent-snapshot", at: atFollower, do: (*cluster).silenceInSnapshot, undo: (*cluster).healAndDeleteBallast,
		nodes: 3, relay: true, notWhole: true, lasts: brief}},
)

// The ballast is written again and again, until the logs no longer reach back to a stopped node.
const (
	ballastPath   = "/soak-ballast-"
	ballastNodes  = 10
	ballastBytes  = 500_000
	ballastWrites = 320
)

// silenceInMessage lets a node fall silent in the middle of one of its next messages.
func (c *cluster) silenceInMessage(n *node) error {
	skipped := c.random.IntN(50)
	silent := c.silenceWithin(n, func(route, int) bool { skipped--; return skipped < 0 })
	if c.missed = !eventually(sessionTime, silent); c.missed {
		return nil
	}
	return c.writeWithout(n)
}

// silenceInSnapshot lets the leader fall silent while it sends a snapshot to a follower.
func (c *cluster) silenceInSnapshot(n *node) error {
	if err := errors.Join(n.Stop(), c.writeBallast(n)); err != nil {
		return err
	}
	leader, left := c.leader(), ballastNodes*ballastBytes/2
	silent := c.silenceWithin(leader, func(r route, bytes int) bool {
		if r.Has(n.Index) {
			left -= bytes
		}
		return left < 0
	})
	if err := c.start(n); err != nil {
		return err
	}
	receives := func() bool {
		unfinished, _ := filepath.Glob(filepath.Join(n.Dir, "snapshots", "*.tmp")) // the pattern is valid
		return silent() && len(unfinished) > 0
	}
	if c.missed = !eventually(5*sessionTime, receives); c.missed {
		return nil
	}
	return c.writeWithout(leader)
}

// silenceWithin cuts a node off in the middle of the first bytes for which due is true. The result reports whether it has.
func (c *cluster) silenceWithin(n *node, due func(r route, bytes int) bool) (isSilent func() bool) {
	var silent atomic.Bool
	c.Relay.Set(linkRules{
		Splits: func(r route, sender, bytes int) bool { return sender == n.Index && due(r, bytes) && !silent.Swap(true) },
		Holds:  func(r route, _ int) bool { return silent.Load() && r.Has(n.Index) },
	})
	return silent.Load
}

// writeWithout waits until the other nodes take a write: the opening of a session.
func (c *cluster) writeWithout(silent *node) error {
	if err := c.callWithout(silent, func(context.Context, *client.Client) error { return nil }); err != nil {
		return fmt.Errorf("the majority has taken no write for %v after %s fell silent: %w", patience, silent.ID, err)
	}
	return nil
}

// callWithout repeats a call with a session at the other nodes until the call succeeds, for patience at most.
func (c *cluster) callWithout(n *node, call func(context.Context, *client.Client) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	servers := c.clients(0)
	servers.Servers = slices.DeleteFunc(servers.Servers, func(address string) bool { return address == n.ZooKeeper })
	return readAtEnd(ctx, servers, func(k *client.Client) error { return call(ctx, k) })
}

// writeBallast writes the ballast while a node is stopped.
func (c *cluster) writeBallast(stopped *node) error {
	data, written := make([]byte, ballastBytes), 0
	err := c.callWithout(stopped, func(ctx context.Context, k *client.Client) error {
		for ; written < ballastWrites; written++ {
			_, _ = rand.Read(data) // snapshots are compressed
			path := fmt.Sprint(ballastPath, written%ballastNodes)
			_, err := k.Set(ctx, path, data, -1)
			if errors.Is(err, sdk.CodeNoNode) {
				_, err = k.Create(ctx, path, data, sdk.ModePersistent, nil)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	time.Sleep(time.Second) // for the last snapshot
	return err
}

func (c *cluster) healAndDeleteBallast(n *node) error {
	return errors.Join(c.heal(n), c.callWithout(n, func(ctx context.Context, k *client.Client) error {
		for i := range ballastNodes {
			if err := k.Delete(ctx, fmt.Sprint(ballastPath, i), -1); err != nil && !errors.Is(err, sdk.CodeNoNode) {
				return err
			}
		}
		return nil
	}))
}
