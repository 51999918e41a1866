//go:build slow

package outages

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/core/replica/simnet"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// Each member has a client whose writes are on their way all the time. One member stops, and each write is applied once.
func TestStoppingMemberFailsNoWrite(t *testing.T) {
	for _, role := range []sdk.Role{sdk.RoleLeader, sdk.RoleFollower} {
		t.Run(string(role), func(t *testing.T) { simtest.Run(t, func(t *testing.T) { stopUnderLoad(t, role) }) })
	}
}

func stopUnderLoad(t *testing.T, role sdk.Role) {
	var members []cluster.Member
	for _, id := range []string{"n1", "n2", "n3"} {
		members = append(members, cluster.Member{ID: id, Addr: simnet.Addr(id)})
	}
	network, stops := simnet.New(1), map[*core.Node]func(){}
	defer network.Wait()
	var servers []string
	for _, m := range members {
		node, err := core.Open(core.Config{
			ID: m.ID, Dir: t.TempDir(), Members: members, PeerListener: network.Listen(m.ID), Disk: disktest.New(), SegmentSize: 1 << 20, Logger: quiet,
		})
		check(t, err)
		port, served := simtest.Listen(t), make(chan error)
		ctx, cancel := context.WithCancel(t.Context())
		go func() { served <- zookeeper.New(zookeeper.Config{Listener: port, Logger: quiet}).Serve(ctx, node) }()
		stops[node] = sync.OnceFunc(func() {
			node.PrepareStop(ctx)
			cancel()
			check(t, <-served)
			check(t, node.Close())
		})
		defer stops[node]()
		servers = append(servers, port.Addr().String())
	}
	time.Sleep(15 * time.Second)
	for _, m := range members {
		network.Slow(m.ID, 5*time.Millisecond)
	}

	var writers sync.WaitGroup
	var written atomic.Int32
	var over atomic.Bool
	var last *client.Client
	for range 12 {
		c, err := client.Dial(t.Context(), client.Config{Servers: servers, Dial: simtest.NetworkOf(t).DialContext})
		check(t, err)
		defer c.Close()
		last = c
		for range 2 {
			writers.Go(func() {
				for !over.Load() {
					if _, err := c.Set(t.Context(), "/", nil, sdk.AnyVersion); err != nil {
						t.Error(err)
						return
					}
					written.Add(1)
				}
			})
		}
	}
	for node, stop := range stops {
		if status, _ := node.Status(t.Context()); status.Role == role {
			stop()
			break
		}
	}
	over.Store(true)
	writers.Wait()
	check(t, last.Sync(t.Context(), "/"))
	if _, stat, err := last.Get(t.Context(), "/"); err != nil || stat.Version != written.Load() {
		t.Errorf("%d writes were acknowledged, and %d applied: %v", written.Load(), stat.Version, err)
	}
}
