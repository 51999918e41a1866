package session

import (
	"cmp"
	"context"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// smallResult is the size in bytes up to which a result needs no reservation.
const smallResult = 64 << 10

// reservations has the memory of a session's large results. Each counts from before its read until the frontend has
// taken the reply and comes back for more. Served.mu guards it.
type reservations []reservation

type reservation struct {
	hold  sdk.Hold
	bytes int
	ahead int // the replies that the frontend has yet to take, up to its own
}

// reserveResult waits until there is memory for the result of a read.
func (s *Served) reserveResult(ctx context.Context, op *sdk.Op) error {
	bytes := s.gate.ResultSize(s.Identities(), op)
	if bytes <= smallResult {
		return nil
	}
	wait, done := s.waitForNode(ctx)
	s.submitHeld.Store(true)
	hold, err := s.gate.ReserveResult(wait, bytes)
	s.submitHeld.Store(false)
	done()
	s.mu.Lock()
	defer s.mu.Unlock()
	if hold != nil {
		s.reserved = append(s.reserved, reservation{hold, bytes, s.unanswered + 1})
	}
	if s.err != nil {
		s.reserved.free()
	}
	return cmp.Or(s.err, err)
}

// taken frees the replies that the frontend took before, and notes that it has taken some more. It reports whether one of
// those has a reservation, for which the frontend must come back.
func (r *reservations) taken(replies int) (comeBack bool) {
	for len(*r) > 0 && (*r)[0].ahead <= 0 {
		(*r)[0].hold.Note(sdk.ForReply, 0)
		*r = slices.Delete(*r, 0, 1)
	}
	for i := range *r {
		each := &(*r)[i]
		each.ahead -= replies
		if each.ahead <= 0 {
			each.hold.Note(sdk.ForReply, each.bytes)
			comeBack = true
		}
	}
	return comeBack
}

// free gives all memory back.
func (r *reservations) free() {
	for _, each := range *r {
		each.hold.Note(sdk.ForReply, 0)
	}
	*r = nil
}
