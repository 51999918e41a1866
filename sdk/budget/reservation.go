package budget

import (
	"context"
	"math"

	"github.com/grove-coordination/grove/sdk"
)

// Reservation is a [Reserver] with a hold of its own, which may exceed one client's limit. One goroutine uses it at a time.
type Reservation struct {
	Hold  sdk.Hold
	bytes int
}

// TryReserve implements Reserver.
func (r *Reservation) TryReserve(bytes int) bool {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	return bytes <= r.bytes || r.set(ended, bytes) == nil
}

// Reserve implements Reserver. The reservation holds nothing while it waits.
func (r *Reservation) Reserve(ctx context.Context, bytes int) error {
	if r.TryReserve(bytes) {
		return nil
	}
	r.Free()
	return r.set(ctx, bytes)
}

// MaxReply implements Reserver. The host limits the size of a read.
func (r *Reservation) MaxReply() int { return math.MaxInt }

// AwaitClient counts the memory as an unread reply. Each call restarts the time after which the client has stalled.
func (r *Reservation) AwaitClient() {
	r.Hold.Note(sdk.ForWork, r.bytes)
	r.Hold.Note(sdk.ForReply, r.bytes)
}

// Free gives the memory back.
func (r *Reservation) Free() {
	r.bytes = 0
	r.Hold.Note(sdk.ForWork, 0)
}

func (r *Reservation) set(ctx context.Context, bytes int) error {
	set := r.Hold.Set
	if own, ok := r.Hold.(ownHold); ok {
		set = own.hold().Reserve
	}
	err := set(ctx, sdk.ForWork, bytes)
	if err == nil {
		r.bytes = bytes
	}
	return err
}

// ownHold is a Hold, or a type that embeds one.
type ownHold interface{ hold() *Hold }

func (h *Hold) hold() *Hold { return h }

// LimitOf returns the most bytes that Set gives a hold, or math.MaxInt if its gate is in another process.
func LimitOf(h sdk.Hold) int {
	if own, ok := h.(ownHold); ok {
		return int(min(own.hold().account.budget.ClientLimit(), math.MaxInt))
	}
	return math.MaxInt
}
