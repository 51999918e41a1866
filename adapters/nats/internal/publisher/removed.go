package publisher

import (
	"context"
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// skipRemoved moves the follower past n messages that somebody has removed from the end of the stream, so that it does not
// publish their data again. They held at most the next n changes. Some may have held none, so it publishes a gap for these
// changes. No snapshot follows, because that would bring back the data of the nodes that still exist.
func (f *follower) skipRemoved(ctx context.Context, n uint64) error {
	if n == 0 {
		return nil
	}
	status, err := f.Host.Status(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("status: %w", err)
	case !status.Serving:
		return errors.New("the last messages of the stream were removed, and this server cannot tell which: it has not caught up yet")
	}
	var last int64 // the zxid of the last change that may have been removed
	err = treeclient.ReadLog(ctx, f.Host, f.Filter.following(f.position.ResumeAfter()), status.Last, func(txn *sdk.Transaction) bool {
		changes := len(txn.Changes)
		if txn.Zxid == f.position.Zxid {
			changes -= f.position.Index + 1
		}
		if changes > 0 {
			last, n = txn.Zxid, n-min(n, uint64(changes))
		}
		return n > 0
	})
	switch {
	case errors.Is(err, sdk.ErrCompacted): // changes may really be missing, and any that the log has may have been removed
		f.findAudience(ctx)
		if done, err := f.tryCoreSnapshot(ctx); done || err != nil {
			return err
		}
		return f.publishGap(ctx, status.Last, f.Snapshots)
	case err != nil || last == 0:
		return err
	}
	f.Log.Info("the last messages of the stream were removed: a gap stands for them", "after", f.position.Zxid, "to", last)
	f.findAudience(ctx)
	return f.sendGap(ctx, last, f.position.InSnapshot)
}
