package backlog

import (
	"context"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// quietTime is how long a member that does not serve must have applied nothing before it counts as caught up.
const quietTime = 3 * time.Second

// catchUp returns the member's status once it has applied c.Until and the transactions before c.Before. After a restart, a
// member serves when it has them. But one that follows a ZooKeeper ensemble or has no quorum may never serve.
func catchUp(ctx context.Context, c Config) (sdk.Status, error) {
	var last int64
	for moved := time.Now(); ; {
		status, err := c.Host.Status(ctx)
		if err != nil {
			return status, err
		}
		if status.Last != last {
			last, moved = status.Last, time.Now()
		}
		if status.Zxid >= c.Until && (c.Before.IsZero() || status.Serving || time.Since(moved) >= quietTime || hasPassed(ctx, c, last)) {
			return status, nil
		}
		select {
		case <-time.After(jsapi.MinRetryDelay):
		case <-ctx.Done():
			return status, context.Cause(ctx)
		}
	}
}

// hasPassed reports whether the change log has the transaction zxid, and that is not older than c.Before.
func hasPassed(ctx context.Context, c Config, zxid int64) (passed bool) {
	err := treeclient.ReadLog(ctx, c.Host, sdk.Following{From: max(zxid-1, 0)}, zxid, func(txn *sdk.Transaction) bool {
		passed = txn.Time >= c.Before.UnixMilli()
		return false
	})
	return passed && err == nil
}
