package core

import (
	"context"
	"sync"
)

// searchTurns lets one search of the change log run at a time. Only the first search of each party waits for the turn, so
// the parties alternate, however many searches one of them has sent.
type searchTurns struct {
	running chan struct{} // holds a value while a search runs

	mu     sync.Mutex // guards queues, and their lengths
	queues map[string]*searchQueue
}

// searchQueue holds the searches of one party.
type searchQueue struct {
	first  chan struct{} // holds a value while a search of the party runs, or waits for the turn
	length int
}

func newSearchTurns() *searchTurns {
	return &searchTurns{running: make(chan struct{}, 1), queues: make(map[string]*searchQueue)}
}

// run calls search when its turn has come, unless ctx ends before.
func (t *searchTurns) run(ctx context.Context, party string, search func(context.Context) error) error {
	queue := t.resize(party, 1)
	defer t.resize(party, -1)
	for _, turn := range []chan struct{}{queue.first, t.running} {
		select {
		case turn <- struct{}{}:
			defer func() { <-turn }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return search(ctx)
}

// resize counts searches that join or leave the queue of a party, and returns the queue.
func (t *searchTurns) resize(party string, by int) *searchQueue {
	t.mu.Lock()
	defer t.mu.Unlock()
	queue := t.queues[party]
	if queue == nil {
		queue = &searchQueue{first: make(chan struct{}, 1)}
		t.queues[party] = queue
	}
	queue.length += by
	if queue.length == 0 {
		delete(t.queues, party)
	}
	return queue
}
