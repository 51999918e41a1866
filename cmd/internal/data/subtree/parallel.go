package subtree

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
)

// MaxInFlight limits the requests that [Parallel] has in flight.
const MaxInFlight = 256

// Parallel calls request for all items concurrently, and returns the results in the order of the items. It gives up when no
// call has returned for the length of --timeout. After an error it starts no more calls, and returns the earliest error.
func Parallel[I, T any](ctx context.Context, items []I, request func(ctx context.Context, item I) (T, error)) ([]T, error) {
	defer timeout.Pause(ctx)()
	ctx, cancel := timeout.Renew(ctx)
	defer cancel()
	results, errs := make([]T, len(items)), make([]error, len(items))
	var next atomic.Int64
	var workers sync.WaitGroup
	end := int64(len(items))
	for range min(MaxInFlight, end) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < end; i = next.Add(1) - 1 {
				results[i], errs[i] = request(ctx, items[i])
				if errs[i] != nil {
					next.Store(end)
				}
				timeout.Pause(ctx)() // restart the timeout
			}
		})
	}
	workers.Wait()
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		return nil, errs[i]
	}
	return results, nil
}
