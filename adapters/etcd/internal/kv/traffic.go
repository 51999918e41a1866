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

	smallWrite = 4 << 10 // bytes of a write that does not wait for its client's large ones, such as the release of a lock
)

// traffic decides when the attempts of planned writes may start. A write waits for its own client's share first, so that
// one client never has many writes waiting for what all share.
type traffic struct {
	writing *semaphore.Weighted // see exclusiveEvery
}

func newTraffic() traffic {
	return traffic{writing: semaphore.NewWeighted(allWrites)}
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

// awaitBytes waits until a client may have a further write of a size in flight. The caller must call done, unless there is
// an error.
func awaitBytes(ctx context.Context, own *client.Client, bytes int) (done func(), err error) {
	if bytes <= smallWrite {
		return func() {}, nil
	}
	share := min(int64(bytes), client.MaxWriteBytes)
	if err := own.WriteBytes.Acquire(ctx, share); err != nil {
		return nil, err
	}
	return func() { own.WriteBytes.Release(share) }, nil
}
