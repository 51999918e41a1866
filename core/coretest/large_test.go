package coretest

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// shortTimeout is the session timeout of the neighbours. A large write takes several times as long.
const shortTimeout = 4 * time.Second

// neighbour writes a little, and pings as ZooKeeper's clients do, until ctx ends. They give up a connection on which they
// hear nothing for two thirds of the timeout.
func neighbour(ctx context.Context, t *testing.T, c *Cluster, at int) {
	s, err := c.connect(ctx, at, sdk.Login{Timeout: shortTimeout})
	if err != nil {
		t.Errorf("a session at %s: %v", c.Name(at), err)
		return
	}
	defer s.Close()
	replies := make([]sdk.Message, 64)
	for ctx.Err() == nil {
		patience, cancel := context.WithTimeout(t.Context(), shortTimeout/3)
		write := set("/small", string(make([]byte, 1000)))
		if err = s.Submit(patience, 0, &write); err == nil {
			err = s.Submit(patience, 1, &sdk.Op{Kind: sdk.OpPing})
		}
		if err == nil {
			_, err = s.Next(patience, replies)
		}
		if cancel(); err != nil {
			t.Errorf("the client of %s hears nothing: %v", c.Name(at), err)
			return
		}
		time.Sleep(shortTimeout / 3)
	}
}

// A client writes 32 MiB through a follower, and then 17 MiB through the leader. Lines and disks take 5 MB a second. The
// leader stays, and the other clients keep their connections.
func TestLargeValuesDisturbNoSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := Open(t, 1, 3, func(cfg *core.Config) {
			cfg.MaxData, cfg.MaxTimeout = 64<<20, 5*time.Minute
			cfg.Memory = func(int64) core.MemoryBudget {
				return core.MemoryBudget{Limit: 1 << 30, Capacity: 400 << 20, Steady: 400 << 20}
			}
		})
		defer c.Close()
		must(t, c.Serve(t.Context()))
		time.Sleep(time.Second) // the founders raise the feature level
		leader := leading(t, c)
		term := func() uint64 {
			status, err := c.Node(leader).Status(t.Context())
			must(t, err)
			return status.Term
		}
		ask := func(at int, op sdk.Op) sdk.Message {
			s, err := c.connect(t.Context(), at, sdk.Login{Timeout: 5 * time.Minute})
			must(t, err)
			defer s.Close()
			replies := exchange(t.Context(), s, []sdk.Op{{Kind: sdk.OpSync, Path: "/"}, op})
			if len(replies) != 2 || replies[1].Code != sdk.OK {
				t.Fatalf("%v of %s at %s: %d replies: %.200v", op.Kind, op.Path, c.Name(at), len(replies), replies)
			}
			return replies[1]
		}
		ask(leader, create("/small"))
		before := term()
		for i := range 3 {
			c.Limit(c.Name(i), 5e6)
			c.processOf(i).change(func(h *health) { h.rate = 5e6 })
		}
		ctx, stop := context.WithCancel(t.Context())
		var neighbours sync.WaitGroup
		defer neighbours.Wait()
		defer stop()
		for i := range 3 {
			neighbours.Go(func() { neighbour(ctx, t, c, i) })
		}
		time.Sleep(shortTimeout)

		large, other := create("/large"), create("/other")
		large.Data = bytes.Repeat([]byte("0123456789abcdef"), 2<<20)
		other.Data = large.Data[:17<<20]
		ask((leader+1)%3, large)
		ask(leader, other)
		if got := ask((leader+2)%3, sdk.Op{Kind: sdk.OpGetData, Path: large.Path}); !bytes.Equal(got.Result.Data, large.Data) {
			t.Error("the third member has other data")
		}
		if now := term(); now != before || leading(t, c) != leader {
			t.Errorf("there was an election: term %d after %d", now, before)
		}
	})
}
