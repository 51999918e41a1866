package etcd_test

import (
	"context"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// A contender for a lock deletes its key when its connection ends. The frontend waits for that before it stops or loads the
// keys again, so the write must not wait for a feed that the store no longer follows.
func TestNoRequestWaitsForAFeedThatHasEnded(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		other := serve(t, node, nil)
		var keys *store.Store
		await(t, "the store is open", func() bool {
			keys, _ = store.Open(t.Context(), node, store.Config{Root: "/etcd", MaxHistory: 1 << 20})
			return keys != nil
		})
		defer keys.Close()
		ended, end := context.WithCancel(t.Context())
		end()
		_ = keys.Follow(ended)
		revision := other.put("/a", "1", 0)

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		expect(t, "a revision that it has", keys.Mirror.Await(ctx, revision-1, 0), nil)
		expect(t, "one that it lacks", store.Failure(keys.Mirror.Await(ctx, revision, 0)), rpctypes.ErrGRPCStopped)
	})
}
