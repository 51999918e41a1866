package publisher

import (
	"context"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// leaderLag is how much later than another member the leader learns of a commit at most, unless its network stalls.
const leaderLag = 250 * time.Millisecond

// checkHistory returns an error if the stream, which ends at zxid, is ahead of the tree. Such a stream was filled from
// another tree, or from this one before a restore, and the next changes would be missing in it. Only the leader can tell,
// and only after leaderLag.
func checkHistory(ctx context.Context, host sdk.Host, zxid int64) error {
	if compareHistory(ctx, host, zxid) == nil {
		return nil
	}
	select {
	case <-time.After(leaderLag):
		return compareHistory(ctx, host, zxid)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func compareHistory(ctx context.Context, host sdk.Host, zxid int64) error {
	status, err := host.Status(ctx)
	if err != nil {
		return fmt.Errorf("status: %w", err)
	}
	if status.Role == sdk.RoleLeader && status.Serving && status.Zxid < zxid {
		return fmt.Errorf("the stream ends with zxid %#x, and the tree with %#x: the stream has the history of another tree", zxid, status.Zxid)
	}
	return nil
}
