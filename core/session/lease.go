package session

import (
	"context"

	"github.com/grove-coordination/grove/core/internal/lease"
	"github.com/grove-coordination/grove/sdk"
)

// SetLease makes the session take requests only while its lease allows that. The node calls it before the first request.
func (s *Served) SetLease(l *lease.Lease) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lease = l; s.err != nil { // the keeper has ended it already
		l.Release()
	}
}

// awaitLease waits until the lease allows a request, or the session has ended.
func (s *Served) awaitLease(ctx context.Context, op *sdk.Op) error {
	isPing := op.Kind == sdk.OpPing
	if s.lease.Allows(isPing) {
		return nil
	}
	s.waitsForNode.Store(true)
	defer s.waitsForNode.Store(false)
	s.mu.Lock()
	wait, cancel := context.WithCancel(s.lifetime())
	s.wakeFrontend() // Submit may have made replies without a signal
	s.mu.Unlock()
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	s.lease.Await(wait, isPing)
	return ctx.Err() // if the session has ended, the request returns the reason
}
