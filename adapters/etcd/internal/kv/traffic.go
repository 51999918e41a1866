package kv

import (
	"context"
	"math"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
)

const (
	// Every exclusiveEvery conflicts, a write holds back the others of this member for one attempt. So it cannot starve
	// behind them, and they lose little if the conflicts come from another member.
	exclusiveEvery = 4
	// A write waits no longer for that, because the gate may slow down the client that is in the way.
	maxHoldBack = 250 * time.Millisecond
	// A client whose write has held back the others for so long may not do that again for exclusivePause.
	exclusivePause = 5 * time.Second
	allWrites      = math.MaxInt32 // the weight of a write that holds back the others

	// maxInFlight limits the bytes of the new and the previous values in the writes that the mirror does not have yet.
	// Without it, a burst of large values would push changes out of the feed before the mirrors have read them.
	maxInFlight = 8 << 20
	smallWrite  = 4 << 10 // bytes of a write that need not wait for that, such as the release of a lock
)

// traffic decides when the attempts of writes may start. A write waits for its own client's share first, so that one client
// never has many writes waiting for what all share.
type traffic struct {
	writing *semaphore.Weighted // see exclusiveEvery
	room    *semaphore.Weighted // see maxInFlight
}

func newTraffic() traffic {
	return traffic{writing: semaphore.NewWeighted(allWrites), room: semaphore.NewWeighted(maxInFlight)}
}

// enter waits until a write may make an attempt after so many conflicts. The caller must call leave afterwards.
func (t traffic) enter(ctx context.Context, own *client.Client, conflicts int) (leave func(), err error) {
	if conflicts%exclusiveEvery == exclusiveEvery-1 {
		if err := own.Exclusive.Acquire(ctx, 1); err != nil {
			return nil, err
		}
		if !time.Now().Before(own.NextExclusive) {
			return t.holdBack(ctx, own), nil
		}
		own.Exclusive.Release(1)
	}
	if err := own.Writes.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	weight := t.acquire(ctx, 1)
	return func() { t.writing.Release(weight); own.Writes.Release(1) }, nil
}

// holdBack is enter for a write that has acquired own.Exclusive.
func (t traffic) holdBack(ctx context.Context, own *client.Client) (leave func()) {
	start := time.Now()
	weight := t.acquire(ctx, allWrites)
	return func() {
		if time.Since(start) >= maxHoldBack {
			own.NextExclusive = time.Now().Add(exclusivePause)
		}
		t.writing.Release(weight)
		own.Exclusive.Release(1)
	}
}

// acquire takes a weight of writing and returns it. It returns 0 if that takes longer than maxHoldBack.
func (t traffic) acquire(ctx context.Context, weight int64) int64 {
	if t.writing.TryAcquire(weight) {
		return weight
	}
	ctx, cancel := context.WithTimeout(ctx, maxHoldBack)
	defer cancel()
	if t.writing.Acquire(ctx, weight) != nil {
		return 0
	}
	return weight
}

// send waits until there is room for the values of a write. The caller must call done, unless there is an error.
func (t traffic) send(ctx context.Context, own *client.Client, bytes int64) (done func(), err error) {
	if bytes <= smallWrite {
		return func() {}, nil
	}
	share, weight := min(bytes, client.MaxWriteBytes), min(bytes, maxInFlight)
	if err := own.WriteBytes.Acquire(ctx, share); err != nil {
		return nil, err
	}
	if err := t.room.Acquire(ctx, weight); err != nil {
		own.WriteBytes.Release(share)
		return nil, err
	}
	return func() { t.room.Release(weight); own.WriteBytes.Release(share) }, nil
}
