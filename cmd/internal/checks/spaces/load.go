//go:build spaces

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// load is some sessions that write to one space without a pause.
type load struct {
	space                 string
	sessions, depth, size int  // depth is the number of writes that each has in flight
	creates               bool // it creates nodes, instead of setting the root of the space

	writes, overQuota atomic.Int64
}

func (l *load) String() string {
	if l.sessions == 0 {
		return "nothing"
	}
	return fmt.Sprintf("%d × %d of %d bytes", l.sessions, l.depth, l.size)
}

// dial opens a session of the account of a space.
func dial(ctx context.Context, server, space string) (*client.Client, error) {
	login := client.Credential{Scheme: sdk.SchemeAccount, Secret: []byte(space + ":" + os.Getenv("PASSWORD"))}
	return client.Dial(ctx, client.Config{Servers: []string{server}, Timeout: 40 * time.Second, Auth: []client.Credential{login}})
}

// during runs loads, at all servers, until work returns. It fails if a write fails for another reason than the quota.
func during(ctx context.Context, servers []string, loads []*load, work func() error) error {
	var writing sync.WaitGroup
	var stopped atomic.Bool
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	sessions := make(map[*client.Client]*load)
	for _, l := range loads {
		for i := range l.sessions {
			c, err := dial(ctx, servers[i%len(servers)], l.space)
			if err != nil {
				return err
			}
			defer c.Close()
			sessions[c] = l
		}
	}
	for c, l := range sessions {
		data := make([]byte, l.size)
		for range l.depth {
			writing.Go(func() {
				for !stopped.Load() && ctx.Err() == nil {
					if err := l.write(ctx, c, data); err != nil {
						fail(fmt.Errorf("a write to /%s: %w", l.space, err))
					}
				}
			})
		}
	}
	err := work()
	stopped.Store(true)
	writing.Wait()
	return errors.Join(err, context.Cause(ctx))
}

func (l *load) write(ctx context.Context, c *client.Client, data []byte) (err error) {
	if l.creates {
		_, err = c.Create(ctx, "/"+l.space+"/n", data, sdk.ModePersistentSequential, sdk.OpenACL())
	} else {
		_, err = c.Set(ctx, "/"+l.space, data, sdk.AnyVersion)
	}
	if errors.Is(err, sdk.CodeQuotaExceeded) {
		l.overQuota.Add(1)
		return nil
	}
	l.writes.Add(1)
	return err
}
