package client

import (
	"context"
	"errors"
	"sync"
)

// maxUnread is how many events, or changes, a program may leave unread.
const maxUnread = 1 << 16

// ErrUnread is returned when a program has left more than 65536 events of a lasting watch, or changes of a cache, unread.
// The rest is lost: the program looks at the state again, and watches anew.
var ErrUnread = errors.New("more than 65536 events were not read in time")

// queue holds what one goroutine puts in and others take out. A full queue ends with ErrUnread.
type queue[T any] struct {
	mu    sync.Mutex // guards items, err and limit
	items []T
	err   error
	limit int
	more  chan struct{} // holds one when there may be something to take
}

func newQueue[T any]() *queue[T] { return &queue[T]{limit: maxUnread, more: make(chan struct{}, 1)} }

func (q *queue[T]) put(items ...T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.err != nil:
		return
	case len(q.items)+len(items) > q.limit:
		q.err = ErrUnread
	default:
		q.items = append(q.items, items...)
	}
	q.stir()
}

// putBatch works like put. The largest batch does not count for the limit, because no reader can take it while it is put in.
func (q *queue[T]) putBatch(items []T) {
	q.mu.Lock()
	q.limit = max(q.limit, maxUnread+len(items))
	q.mu.Unlock()
	q.put(items...)
}

// end lets the items be taken that are there, and then gives the error.
func (q *queue[T]) end(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.err == nil {
		q.err = err
	}
	q.stir()
}

func (q *queue[T]) stir() {
	select {
	case q.more <- struct{}{}:
	default:
	}
}

// take waits until there is something and takes at most that many.
func (q *queue[T]) take(ctx context.Context, most int) ([]T, error) {
	for {
		if items, err := q.poll(most); len(items) > 0 || err != nil {
			return items, err
		}
		select {
		case <-q.more:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (q *queue[T]) poll(most int) ([]T, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	n := min(most, len(q.items))
	items := q.items[:n:n]
	if q.items = q.items[n:]; len(q.items) > 0 || q.err != nil {
		q.stir() // for the next who waits
	}
	if n == 0 {
		return nil, q.err
	}
	return items, nil
}

func (q *queue[T]) next(ctx context.Context) (item T, err error) {
	items, err := q.take(ctx, 1)
	if err != nil {
		return item, err
	}
	return items[0], nil
}

func (q *queue[T]) ended() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.err != nil
}

func (q *queue[T]) empty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.items) == 0
}
