package service

import (
	"context"
	"sync"

	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// sharedSession carries the operations of all requests, one at a time. It opens a session for the first operation, and a new
// one after that session has failed.
type sharedSession struct {
	host sdk.Host

	mu      sync.Mutex          // guards the fields below, and is held during a call
	session *treeclient.Session // nil if none is open
	closed  bool
}

// call carries out one operation. After an error it is unknown whether a write was applied.
func (s *sharedSession) call(ctx context.Context, op sdk.Op) (reply sdk.Message, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed { // nothing would close a new session
		return reply, sdk.ErrSessionClosed
	}
	if s.session == nil || s.session.Err() != nil {
		if s.session, err = treeclient.Open(ctx, s.host); err != nil {
			return reply, err
		}
	}
	if reply, err = s.session.Call(ctx, op); err != nil {
		s.session.Abandon()
		s.session = nil
	}
	return reply, err
}

// close ends the session, if one is open. Later calls fail.
func (s *sharedSession) close(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	if s.session != nil {
		s.session.Close(ctx)
		s.session = nil
	}
}
