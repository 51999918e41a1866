package plugins

import (
	"context"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/grove-coordination/grove/sdk"
)

const (
	largeTransaction = 1024            // changes; a transaction with fewer does not count
	changeMemory     = 320             // bytes of a change while it is encoded and decoded, without its path; twice that for a key
	feedMemoryWait   = 5 * time.Second // for other feeds to pass their transactions on
)

// feedMemory bounds the large transactions that are on their way to one plugin. Each feed gets its own copy of a
// transaction, and a plugin can have a feed for each of its clients.
type feedMemory struct {
	size int64
	free *semaphore.Weighted
	turn *semaphore.Weighted // of the plugin's own feeds to wait, so that they do not all continue uncounted at once
}

// newFeedMemory returns nil for no limit.
func newFeedMemory(size int64) *feedMemory {
	if size <= 0 {
		return nil
	}
	return &feedMemory{size, semaphore.NewWeighted(size), semaphore.NewWeighted(1)}
}

// memoryOf returns what a transaction takes beside its data, which has other limits.
func memoryOf(t *sdk.Transaction) (bytes int64) {
	if len(t.Changes) < largeTransaction {
		return 0
	}
	for i := range t.Changes {
		bytes += changeMemory + 3*int64(len(t.Changes[i].Path))
		if t.Changes[i].Counted != nil {
			bytes += changeMemory
		}
	}
	return bytes
}

// feedOwner says for whom a feed reads, and so what it does while other feeds have the memory.
type feedOwner int

const (
	ofPlugin feedOwner = iota // these are few, so one that has waited in vain continues uncounted
	ofClient                  // ends with a gap after the wait
	ofStream                  // of an account; waits until it gets the memory
)

// boundedFeed is a feed that ends with a gap at a transaction for which its plugin has no memory.
type boundedFeed struct {
	sdk.Feed
	memory *feedMemory
	owner  feedOwner
	held   int64 // until the next call of Next, which comes when the plugin has taken the last result
	gap    error
}

// Next implements sdk.Feed.
func (f *boundedFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	f.release()
	if f.gap != nil {
		return 0, f.gap
	}
	n, err := f.Feed.Next(ctx, dst)
	for i := range dst[:n] {
		if need := memoryOf(&dst[i]); need > 0 && !f.acquire(ctx, need) {
			f.gap = &sdk.CompactedError{Floor: dst[i].Zxid}
			clear(dst[i:n])
			return i, f.gap
		}
	}
	return n, err
}

// acquire waits for memory, and reports whether the feed may continue.
func (f *boundedFeed) acquire(ctx context.Context, need int64) bool {
	if need > f.memory.size {
		return false
	}
	if f.owner == ofPlugin && f.memory.turn.Acquire(ctx, 1) == nil {
		defer f.memory.turn.Release(1)
	}
	if f.owner == ofStream { // it holds nothing while it waits, or it could wait for itself or for another that waits
		need = min(f.held+need, f.memory.size)
		f.release()
	} else {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, feedMemoryWait)
		defer cancel()
	}
	if f.memory.free.Acquire(ctx, need) != nil {
		return f.owner != ofClient
	}
	f.held += need
	return true
}

func (f *boundedFeed) release() {
	if f.held > 0 {
		f.memory.free.Release(f.held)
		f.held = 0
	}
}

// Close implements sdk.Feed.
func (f *boundedFeed) Close() error {
	f.release()
	return f.Feed.Close()
}
