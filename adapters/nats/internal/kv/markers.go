package kv

import (
	"cmp"
	"context"
	"math"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

// A delete marker tells watchers of a deletion, and stays for maxMarkerAge. If the bucket has more than keptMarkers, the
// oldest go after minMarkerAge, but only when every consumer of the bucket has received them.
const (
	keptMarkers  = 500
	minMarkerAge = 10 * time.Second // lets a watcher reconnect
	maxMarkerAge = time.Hour
)

const (
	parallelPurges  = 64          // the requests in flight; each purges one marker
	purgeRetryDelay = time.Minute // after a request has failed
)

// marker is a message that says that a key was deleted.
type marker struct {
	key      string
	sequence uint64
	stored   time.Time
}

// purgeMarkers purges the delete markers that are due. It pauses after half of tidyInterval, so that changes continue. A
// failure leaves the values correct, so it is only logged.
func (b *bucket) purgeMarkers(ctx context.Context, now time.Time) {
	if now.Before(b.purgeAt) {
		return
	}
	if err := b.purgeDue(ctx, now, time.Now().Add(tidyInterval/2)); err != nil && ctx.Err() == nil {
		b.purgeAt = now.Add(purgeRetryDelay)
		b.log.Warn("the bucket keeps the markers of deleted keys", "bucket", b.name, "error", err)
	}
}

func (b *bucket) purgeDue(ctx context.Context, now, deadline time.Time) error {
	if b.due(now, math.MaxUint64) == 0 {
		return nil
	}
	delivered, err := b.delivered(ctx)
	if err != nil {
		return err
	}
	for n := b.due(now, delivered); n > 0 && time.Now().Before(deadline); n = b.due(now, delivered) {
		failures := make([]error, n)
		var purges sync.WaitGroup
		for i, m := range b.markers[:n] {
			if b.isCurrent(m) {
				purges.Go(func() { failures[i] = b.purge(ctx, b.subject(m.key), m.sequence) })
			}
		}
		purges.Wait()
		if err := cmp.Or(failures...); err != nil {
			return err
		}
		for _, m := range b.markers[:n] {
			if b.isCurrent(m) {
				delete(b.entries, m.key)
			}
		}
		b.markers = b.markers[n:]
	}
	return nil
}

// due returns how many of the oldest markers may go now, at most parallelPurges.
func (b *bucket) due(now time.Time, delivered uint64) int {
	for i, m := range b.markers {
		age := now.Sub(m.stored)
		surplus := age >= minMarkerAge && len(b.markers)-i > keptMarkers && m.sequence <= delivered
		if i == parallelPurges || b.isCurrent(m) && age < maxMarkerAge && !surplus {
			return i
		}
	}
	return len(b.markers)
}

// isCurrent reports whether a marker is still the last message of its key.
func (b *bucket) isCurrent(m marker) bool { return b.entries[m.key].sequence == m.sequence }

// delivered returns the sequence number up to which all consumers have received their messages.
func (b *bucket) delivered(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	lowest := uint64(math.MaxUint64)
	consumers := b.stream.ListConsumers(ctx)
	for info := range consumers.Info() {
		switch {
		case info.NumAckPending > 0:
			lowest = min(lowest, info.AckFloor.Stream)
		case info.NumPending > 0:
			lowest = min(lowest, info.Delivered.Stream)
		}
	}
	return lowest, consumers.Err()
}
