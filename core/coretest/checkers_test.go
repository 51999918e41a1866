package coretest

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// checkers are the clients that check sessions, leases and watches, in a run of the simulation or in a story.
type checkers struct {
	cluster  *Cluster
	lives    *lives
	seed     uint64
	count    uint64 // of the visitors so far
	watchers []*watcher
}

// newCheckers creates the nodes that the checkers need, and watches their marks until the caller calls stop.
func newCheckers(t *testing.T, c *Cluster, seed uint64, violated func(error)) (k *checkers, stop func()) {
	if c.once(t.Context(), 0, create(marksRoot), create(watchedRoot)) == nil {
		t.Fatal("the new cluster does not answer")
	}
	k = &checkers{cluster: c, lives: newLives(violated), seed: seed}
	ctx, cancel := context.WithCancel(t.Context())
	var witness sync.WaitGroup
	witness.Go(func() { k.lives.witness(ctx, c) })
	return k, func() {
		cancel()
		witness.Wait()
	}
}

// visitor returns a new visitor without a session.
func (k *checkers) visitor(timeout time.Duration) *visitor {
	k.count++
	return &visitor{cluster: k.cluster, lives: k.lives, timeout: timeout, rand: rand.New(rand.NewPCG(k.seed, 300+k.count))}
}

// start runs two watchers, a visitor and a lessee until ctx ends.
func (k *checkers) start(ctx context.Context, running *sync.WaitGroup) {
	k.watchers = []*watcher{{visitor: k.visitor(timeout)}, {visitor: k.visitor(timeout)}}
	for _, client := range []interface{ run(context.Context) }{
		k.watchers[0], k.watchers[1], k.visitor(timeout), &lessee{visitor: k.visitor(timeout), ttl: leaseTTL},
	} {
		running.Go(func() { client.run(ctx) })
	}
}

// checkWatches checks what all watchers have received.
func (k *checkers) checkWatches(committed []sdk.Transaction, healthy bool) (err error) {
	for _, w := range k.watchers {
		err = errors.Join(err, checkWatches(w.transcripts, committed, healthy))
	}
	return err
}

// counts returns how many events the watchers have received, and how many marks were deleted.
func (k *checkers) counts() (events, ended int) {
	for _, w := range k.watchers {
		for _, t := range w.transcripts {
			for _, r := range t.received {
				if r.Event != nil {
					events++
				}
			}
		}
	}
	for _, one := range k.lives.byMark {
		if one.endedZxid != 0 {
			ended++
		}
	}
	return events, ended
}
