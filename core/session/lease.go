package session

import (
	"context"

	"github.com/grove-coordination/grove/core/session/lease"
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

// MustMove reports whether the client needs the rest of the session's timeout to find another node, if this one is cut off.
func (s *Served) MustMove() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lease.IsShort()
}

// awaitLease waits until the lease allows a request, or the session has ended.
func (s *Served) awaitLease(ctx context.Context, op *sdk.Op) error {
	isPing := op.Kind == sdk.OpPing
	if s.lease.Allows(isPing) {
		return nil
	}
	wait, done := s.waitForNode(ctx)
	defer done()
	s.lease.Await(wait, isPing)
	return ctx.Err() // if the session has ended, the request returns the reason
}

// waitForNode begins a wait of Submit in which the session counts as heard. The context also ends with the session.
func (s *Served) waitForNode(ctx context.Context) (wait context.Context, done func()) {
	s.waitsForNode.Store(true)
	s.mu.Lock()
	wait, cancel := context.WithCancel(s.lifetime())
	s.wakeFrontend() // Submit may have made replies without a signal
	s.mu.Unlock()
	stop := context.AfterFunc(ctx, cancel)
	return wait, func() {
		stop()
		cancel()
		s.waitsForNode.Store(false)
	}
}
