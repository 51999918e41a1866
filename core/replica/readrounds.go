package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/internal/distance"
)

// maxRounds limits the rounds that run at a time. Each has a slot, with its own connections.
const maxRounds = distance.Steps + 2

// rounds groups the calls that wait for the read index. A call waits for the next round that begins. Rounds follow each
// other, unless their messages go far: then a round begins while earlier rounds wait for their answers.
type rounds struct {
	wanted signal // a round may be able to begin

	mu       sync.Mutex // guards all below
	next     *round     // nil while no call waits for another round
	busy     [maxRounds]bool
	waiting  []*round // have begun and are not done, oldest first
	distance distance.Estimate
}

// round is one search for the read index.
type round struct {
	done chan struct{} // closed when the state has reached the index, or err is set
	err  error
}

// join returns the next round that begins.
func (r *rounds) join() *round {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next == nil {
		r.next = &round{done: make(chan struct{})}
		r.wanted.send()
	}
	return r.next
}

// begin returns the round that begins now, or nil. It takes the first free slot, so that few connections stay in use.
func (r *rounds) begin() (next *round, slot int, gap time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slot = slices.Index(r.busy[:], false); r.next == nil || slot < 0 {
		return nil, 0, 0
	}
	next, r.next, r.busy[slot] = r.next, nil, true
	r.waiting = append(r.waiting, next)
	return next, slot, distance.Gap(r.distance.RoundTrip())
}

// end frees the slot of a round. Its result also answers the earlier rounds, which may wait for new connections.
func (r *rounds) end(ended *round, slot int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.busy[slot] = false
	answered := slices.Index(r.waiting, ended) + 1
	for _, earlier := range r.waiting[:answered] {
		earlier.err = err
		close(earlier.done)
	}
	r.waiting = slices.Delete(r.waiting, 0, answered)
}

// noteRoundTrip takes the time that a round has waited for other members.
func (r *rounds) noteRoundTrip(took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.distance.Note(took)
}

// forgetDistance is called when the leader changes.
func (r *rounds) forgetDistance() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.distance = distance.Estimate{}
}

// run calls search for each round, until ctx ends. It waits for the goroutines of overlapping rounds.
func (r *rounds) run(ctx context.Context, search func(ctx context.Context, slot int) error) {
	var overlapping sync.WaitGroup
	defer overlapping.Wait()
	for {
		select {
		case <-r.wanted:
		case <-ctx.Done():
			return
		}
		for {
			next, slot, gap := r.begin()
			if next == nil {
				break
			}
			if gap == 0 {
				r.end(next, slot, search(ctx, slot))
				continue
			}
			overlapping.Go(func() {
				r.end(next, slot, search(ctx, slot))
				r.wanted.send()
			})
			select {
			case <-time.After(gap):
			case <-next.done: // one slow round has made the gap too long, or ctx has ended
			}
		}
	}
}
