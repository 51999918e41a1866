package sdk

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

const (
	reopenTries       = 3                // sessions on which a ReopeningCaller tries one operation
	reopenCloseTime   = 2 * time.Second  // how long its Close waits for the server
	reopenDefaultTime = 10 * time.Second // its session timeout, if the login names none
)

// A ReopeningCaller makes synchronous calls like a [Caller], and looks after the session itself: it opens one for the first
// call, and a new one for the first call after a session has ended. Many goroutines may use it at once, so one is enough for
// all clients with the same identities.
//
// Ephemeral nodes, watches and logins by OpAuth end with their session. A frontend that needs them takes the Caller of the
// session from [ReopeningCaller.Current].
type ReopeningCaller struct {
	host  Host
	login Login

	turn   chan struct{} // holds a token while a goroutine uses the fields below
	caller *Caller       // nil before the first call
	closed bool

	latest atomic.Pointer[Caller] // the last value of caller that was not nil
}

// NewReopeningCaller returns a caller that opens new sessions with the identities and the timeout of login. A timeout of
// zero means 10 seconds. The caller must be closed.
func NewReopeningCaller(host Host, login Login) *ReopeningCaller {
	if login.SessionID, login.Password = 0, nil; login.Timeout == 0 {
		login.Timeout = reopenDefaultTime
	}
	return &ReopeningCaller{host: host, login: login, turn: make(chan struct{}, 1)}
}

// Do works like [Caller.Do]. If the session ends under it, Do repeats a read, and a write that was not sent, on a new
// session. It never repeats a write that may have been applied: the error then wraps [ErrSessionClosed].
func (r *ReopeningCaller) Do(ctx context.Context, op Op) (result Result, err error) {
	var failed *Caller
	for range reopenTries {
		if failed, err = r.replace(ctx, failed); err != nil {
			return Result{}, taggedError{err, ErrNotSent}
		}
		result, err = failed.Do(ctx, op)
		ended := errors.Is(err, ErrSessionClosed) || errors.Is(err, CodeSessionExpired)
		if !ended {
			break
		}
		if op.Kind.Writes() && !errors.Is(err, ErrNotSent) {
			break
		}
	}
	return result, err
}

// Current returns the Caller of the current session, and opens a session if there is none. Do not close that Caller.
func (r *ReopeningCaller) Current(ctx context.Context) (*Caller, error) { return r.replace(ctx, nil) }

// replace returns the current Caller. It opens a new session first if that Caller has ended, or is the one that failed.
func (r *ReopeningCaller) replace(ctx context.Context, failed *Caller) (*Caller, error) {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if r.closed {
		return nil, ErrSessionClosed
	}
	if r.caller != nil && r.caller != failed && r.caller.Err() == nil {
		return r.caller, nil
	}
	if r.caller != nil {
		_ = r.caller.release() // which ends its goroutines
		r.caller = nil
	}
	session, err := r.host.Open(ctx, r.login)
	if err != nil {
		return nil, err
	}
	r.caller = NewCaller(session)
	r.latest.Store(r.caller)
	return r.caller, nil
}

// unanswered returns how many operations of the current session have no reply yet.
func (r *ReopeningCaller) unanswered() int {
	if c := r.latest.Load(); c != nil {
		if n := c.unanswered.Load(); n > 0 && c.Err() == nil {
			return int(n)
		}
	}
	return 0
}

// Close ends the session, and makes later calls fail. If the server does not confirm that within 2 seconds, the session
// expires after its timeout.
func (r *ReopeningCaller) Close() {
	r.turn <- struct{}{}
	defer func() { <-r.turn }()
	if r.closed = true; r.caller != nil {
		ctx, cancel := context.WithTimeout(context.Background(), reopenCloseTime)
		defer cancel()
		_ = r.caller.Close(ctx)
		r.caller = nil
	}
}
