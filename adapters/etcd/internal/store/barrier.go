package store

import (
	"context"
	"sync"
)

// barrier lets the requests that wait at the same time share one linearizable read of the root. A request never joins a read
// that has begun before it.
type barrier struct {
	ctx     context.Context
	cancel  context.CancelFunc
	read    func(context.Context) (Root, error)
	running sync.WaitGroup

	mu   sync.Mutex // guards the fields below
	next *round     // nil while no request waits for another read
	busy bool       // the goroutine runs
}

type round struct {
	done chan struct{} // closed when the fields below are set
	root Root
	err  error
}

func (b *barrier) start(ctx context.Context, read func(context.Context) (Root, error)) {
	b.ctx, b.cancel = context.WithCancel(ctx)
	b.read = read
}

func (b *barrier) stop() {
	b.mu.Lock()
	b.cancel()
	b.mu.Unlock()
	b.running.Wait()
}

func (b *barrier) wait(ctx context.Context) (Root, error) {
	r, err := b.join()
	if err != nil {
		return Root{}, err
	}
	select {
	case <-r.done:
		return r.root, r.err
	case <-ctx.Done():
		return Root{}, ctx.Err()
	}
}

func (b *barrier) join() (*round, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ctx.Err() != nil {
		return nil, errStopped
	}
	if b.next == nil {
		b.next = &round{done: make(chan struct{})}
	}
	if !b.busy {
		b.busy = true
		b.running.Go(b.run)
	}
	return b.next, nil
}

// run reads until no request waits.
func (b *barrier) run() {
	for r := b.take(); r != nil; r = b.take() {
		ctx, cancel := context.WithTimeout(b.ctx, Timeout)
		if r.root, r.err = b.read(ctx); b.ctx.Err() != nil {
			r.err = errStopped
		}
		cancel()
		close(r.done)
	}
}

func (b *barrier) take() (r *round) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r, b.next, b.busy = b.next, nil, b.next != nil
	return r
}
