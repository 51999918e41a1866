package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/model"
)

// revision is what one write has done.
type revision struct {
	events []model.WatchEvent
	seen   time.Duration // when a watch first received it; the cluster committed it earlier
}

// witness watches all keys at every member, and keeps each revision as it arrives first. The model judges these watches like
// all others, so they must agree.
type witness struct {
	began time.Time

	mu        sync.Mutex // guards the fields below
	revisions map[int64]revision
	gapless   int64            // up to which it has every revision
	reached   map[string]int64 // by the name of the member
}

func newWitness(began time.Time) *witness {
	return &witness{began: began, revisions: map[int64]revision{}, gapless: 1, reached: map[string]int64{}}
}

// follow watches at one member until ctx ends.
func (w *witness) follow(ctx context.Context, name string, c *client.RecordingClient) {
	for next := int64(2); pause(ctx, 10*time.Millisecond); {
		for response := range c.Watch(ctx, "", next, true, true, true) {
			next = max(next, response.CompactRevision)
			if n := len(response.Events); n > 0 {
				next = response.Events[n-1].Kv.ModRevision + 1
			}
			w.note(name, client.ToWatchResponse(response, w.began))
		}
	}
}

func (w *witness) note(name string, response model.WatchResponse) {
	arrived := map[int64][]model.WatchEvent{}
	for _, e := range response.Events {
		arrived[e.Revision] = append(arrived[e.Revision], e)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for number, events := range arrived {
		if w.reached[name] = max(w.reached[name], number); w.revisions[number].events == nil {
			w.revisions[number] = revision{events, response.Time}
		}
	}
	for w.revisions[w.gapless+1].events != nil {
		w.gapless++
	}
}

// complete returns the revision up to which the witness has all.
func (w *witness) complete() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.gapless
}

// awaitMore waits until so many more revisions have arrived.
func (w *witness) awaitMore(ctx context.Context, count int64) error {
	return w.await(ctx, w.complete()+count)
}

// await waits until the witness has every revision up to one.
func (w *witness) await(ctx context.Context, goal int64) error {
	return until(ctx, fmt.Sprint("the watches have every revision up to ", goal), func() bool { return w.complete() >= goal })
}

// awaitAt waits until the watch at a member has got a revision, and the witness has all before it.
func (w *witness) awaitAt(ctx context.Context, name string, number int64) error {
	return until(ctx, fmt.Sprintf("the watch at %s has revision %d", name, number), func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return min(w.reached[name], w.gapless) >= number
	})
}

// log returns the revisions from 2 on.
func (w *witness) log() (log []revision) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for number := int64(2); number <= w.gapless; number++ {
		log = append(log, w.revisions[number])
	}
	return log
}
