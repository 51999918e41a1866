package plugin

import (
	"context"
	"slices"
	"sync"

	"github.com/grove-coordination/grove/sdk"
)

// inbox is what has come for one session, feed or request. The stream's reader puts without ever waiting, one
// goroutine takes; the sender's window is what bounds it.
type inbox struct {
	wake chan struct{} // holds a token when something was put, or the end has come

	mu    sync.Mutex // guards what follows
	held  []delivery
	taken int // so many at the front of held are gone
	cost  int // of all that is held
	err   error
	hold  sdk.Hold // has the cost; nil in a plugin
}

func newInbox() *inbox { return &inbox{wake: make(chan struct{}, 1)} }

// charge makes the inbox keep a hold at its cost.
func (b *inbox) charge(hold sdk.Hold) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hold = hold
	b.addCost(0)
}

// addCost changes the cost. The caller holds mu.
func (b *inbox) addCost(bytes int) {
	if b.cost += bytes; b.hold != nil {
		b.hold.Note(sdk.ForWork, b.cost) // the operations are complete, and wait for the server
	}
}

// put adds a delivery and returns the cost of all that is held.
func (b *inbox) put(d delivery) int {
	b.mu.Lock()
	b.held = append(b.held, d)
	b.addCost(d.cost)
	cost := b.cost
	b.mu.Unlock()
	nudge(b.wake)
	return cost
}

// left is the cost of what nobody has taken.
func (b *inbox) left() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.cost
}

// end makes take return err once it has given what is held. Only the first end counts.
func (b *inbox) end(err error) {
	b.mu.Lock()
	if b.err == nil {
		b.err = err
	}
	b.mu.Unlock()
	nudge(b.wake)
}

// take waits for a delivery, for the end, or until ctx ends.
func (b *inbox) take(ctx context.Context) (delivery, error) {
	for {
		if d, ok, err := b.poll(); ok || err != nil {
			return d, err
		}
		select {
		case <-b.wake:
		case <-ctx.Done():
			return delivery{}, context.Cause(ctx)
		}
	}
}

func (b *inbox) poll() (d delivery, ok bool, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.held) == 0 {
		return delivery{}, false, b.err
	}
	d, b.held[b.taken] = b.held[b.taken], delivery{}
	if b.taken++; 2*b.taken >= len(b.held) { // what is left moves to the front, so that the array is used again
		b.held, b.taken = slices.Delete(b.held, 0, b.taken), 0
	}
	if len(b.held) == 0 && cap(b.held) > batch {
		b.held = nil // an idle session does not keep the array of a burst
	}
	b.addCost(-d.cost)
	return d, true, nil
}
