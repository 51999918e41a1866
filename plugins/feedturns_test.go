package plugins

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A slow plugin has not taken a large transaction yet, and three more of its own feeds have the same one.
func TestOwnFeedsPassTheLimitOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := newFeedMemory(100)
		var passed atomic.Int32
		for range 4 {
			go func() {
				if feed := (boundedFeed{memory: memory, owner: ofPlugin}); feed.acquire(t.Context(), 90) {
					passed.Add(1)
				}
			}()
		}
		for waits := range int32(4) {
			synctest.Wait()
			if got := passed.Load(); got != waits+1 {
				t.Errorf("after %d timeouts, %d feeds have the transaction", waits, got)
			}
			time.Sleep(feedMemoryWait)
		}
	})
}
