package cluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/failover"
)

// everyCheck calls check at each checkInterval, until it returns an error or ctx ends.
func everyCheck(ctx context.Context, check func(now time.Time) error) error {
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	for {
		select {
		case now := <-tick.C:
			if err := check(now); err != nil {
				return err
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// upkeep runs the failover, watchQuorums and the inspector of a server, each in a goroutine because they wait for answers.
// It returns when ctx ends, or with the broken copies that it has scheduled in r.
func (c *Cluster) upkeep(ctx context.Context, r *repairs, storeDir string) error {
	conn, err := c.server.ConnectAsPublisher(nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1), nats.ReconnectWait(retryDelay))
	if err != nil {
		return err
	}
	defer conn.Close()
	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	running.Go(func() { c.watchConsumers(ctx) })
	running.Go(func() { c.watchQuorums(ctx, js, storeDir) })
	all := &inspectors{shared: &inspector{cluster: c, account: server.DEFAULT_GLOBAL_ACCOUNT, js: js}}
	return everyCheck(ctx, func(now time.Time) (reasons error) {
		broken, err := all.check(ctx, r.requiredChecks(now))
		if err != nil {
			c.log.Debug("the copies of the embedded NATS server are not checked", "error", err)
		}
		if len(broken) > 0 {
			r.schedule(broken, now)
		}
		for _, b := range broken {
			reasons = errors.Join(reasons, b)
		}
		return reasons
	})
}

// watchConsumers runs [failover.Watch] until ctx ends.
func (c *Cluster) watchConsumers(ctx context.Context) {
	for ctx.Err() == nil {
		if err := failover.Watch(ctx, c.server, c.routes.closed, c.log); err != nil {
			c.routes.backOff(err)
		}
	}
}
