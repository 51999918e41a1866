package client

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

// room is a client's share for large requests, or for large replies. A piece that is larger than the share takes all of it.
type room struct {
	account *budget.Account
	share   int64
	free    *semaphore.Weighted
	turn    *semaphore.Weighted // of the goroutine that takes a piece
}

func newRoom(account *budget.Account, share int64) room {
	return room{account: account, share: share, free: semaphore.NewWeighted(share), turn: semaphore.NewWeighted(1)}
}

// piece is the memory of one large request or reply. The methods note and free accept nil.
type piece struct {
	room   *room
	weight int64

	mu   sync.Mutex   // guards hold, and weight once the piece is taken
	hold *budget.Hold // nil after free
}

// ended is a context with which a hold grows only if it need not wait.
var ended = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()

// try returns a piece if there is room for it now and no other call of the client waits, and otherwise nil.
func (r *room) try(use sdk.MemoryUse, size int) *piece {
	p := &piece{room: r, weight: min(int64(size), r.share), hold: r.account.Hold()}
	if !r.turn.TryAcquire(1) {
		return nil
	}
	defer r.turn.Release(1)
	if !r.free.TryAcquire(p.weight) {
		return nil
	}
	if p.hold.Reserve(ended, use, size) != nil {
		p.free()
		return nil
	}
	return p
}

// take waits for a piece. It waits for the budget only while the client has no other piece, because the budget does not
// disconnect a client that waits for it.
func (r *room) take(ctx context.Context, use sdk.MemoryUse, size int) (*piece, error) {
	p := &piece{room: r, weight: min(int64(size), r.share), hold: r.account.Hold()}
	if err := r.turn.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer r.turn.Release(1)
	if err := r.free.Acquire(ctx, p.weight); err != nil {
		return nil, err
	}
	err := p.hold.Reserve(ended, use, size)
	if err != nil {
		if err = r.free.Acquire(ctx, r.share-p.weight); err == nil {
			err = p.hold.Reserve(ctx, use, size)
			r.free.Release(r.share - p.weight)
		}
	}
	if err != nil {
		p.free()
		return nil, err
	}
	return p, nil
}

// grow reports whether there is room now for the piece to take a larger size, and gives it that size.
func (p *piece) grow(use sdk.MemoryUse, size int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	more := min(int64(size), p.room.share) - p.weight
	if p.hold == nil || more > 0 && !p.room.free.TryAcquire(more) {
		return false
	}
	p.weight += max(more, 0)
	return p.hold.Reserve(ended, use, size) == nil
}

// note states the use and the size of the piece from now on.
func (p *piece) note(use sdk.MemoryUse, size int) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.hold != nil {
		p.hold.Note(use, size)
	}
}

// free gives the piece back. It does nothing the second time.
func (p *piece) free() {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.hold != nil {
		p.hold.Note(sdk.ForWork, 0)
		p.hold = nil
		p.room.free.Release(p.weight)
	}
}
