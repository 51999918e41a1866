package backlog

import (
	"context"

	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// End waits until the member has the backlog, and returns the zxid at which it ends.
func End(ctx context.Context, c Config) (int64, error) {
	status, err := catchUp(ctx, c)
	if err != nil || c.Before.IsZero() {
		return c.Until, err
	}
	end := max(c.Until, status.Floor)
	err = treeclient.ReadLog(ctx, c.Host, sdk.Following{From: end}, status.Last, func(txn *sdk.Transaction) bool {
		if txn.Time >= c.Before.UnixMilli() {
			return false
		}
		end = txn.Zxid
		return true
	})
	return end, err
}
