package sdk

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// ErrNotSent is in the error of a call that did not reach the session. The call had no effect, so it is safe to repeat, also
// on another session. The error also wraps the cause, and has its text. After any other error a write may have been applied.
var ErrNotSent = errors.New("the operation was not sent")

// maxUnreadEvents is how many events a Caller keeps for its user before it gives up the session.
const maxUnreadEvents = 1 << 16

// A Caller makes synchronous calls on a [Session]: it submits an operation and waits for the reply. It also pings every
// third of the session's timeout, and keeps the events of watches until they are read. Many goroutines may use it at once.
//
// A Caller suits a frontend that answers one request after the other, or that uses a session for its own work. It does not
// keep the order between events and replies. A frontend that must pass that order on to its client uses the Session itself.
type Caller struct {
	session Session
	release func() error    // closes the session, once
	ctx     context.Context // ends with the session, and then ends the goroutines; its cause says why
	stop    context.CancelCauseFunc
	running sync.WaitGroup // receive, ping and forwardEvents
	done    chan struct{}  // closed when no more replies can come
	turn    chan struct{}  // holds a token while a goroutine submits
	events  chan Event
	cookie  uint64 // of the last operation; guarded by turn

	unanswered atomic.Int64 // operations, also those whose calls have given up

	mu      sync.Mutex       // guards the fields below, and the calls in pending
	pending map[uint64]*call // who waits for each reply, by cookie
	unread  []Event          // forwardEvents runs while this is not empty
}

// call collects the replies to the operations of one CallAll, so that its goroutine wakes once for all of them.
type call struct {
	first    uint64 // the cookie of the first operation; the others follow
	replies  []Message
	missing  int
	complete chan struct{} // closed when no reply is missing
}

// NewCaller takes over a session: from now on only the Caller may call its Submit and Next. The Caller's goroutines run
// until the session ends. Call [Caller.Close] to end it, or Close of the session to leave it for a client that will resume
// it.
func NewCaller(session Session) *Caller {
	c := &Caller{
		session: session, done: make(chan struct{}), turn: make(chan struct{}, 1), events: make(chan Event),
		pending: make(map[uint64]*call), release: sync.OnceValue(session.Close),
	}
	c.ctx, c.stop = context.WithCancelCause(context.Background())
	c.running.Go(c.receive)
	if interval := session.Info().Timeout / 3; interval > 0 {
		c.running.Go(func() { c.ping(interval) })
	}
	return c
}

// Info returns the ID, password and timeout of the session.
func (c *Caller) Info() SessionInfo { return c.session.Info() }

// Do carries out one operation and returns its result. If the server refuses the operation, the error is the [Code] of the
// reply, or a [Refusal] that wraps it. Other errors are those of [Caller.Call]. A multi that fails is no error: its codes
// are in [Result.Multi].
func (c *Caller) Do(ctx context.Context, op Op) (Result, error) {
	reply, err := c.Call(ctx, op)
	if err != nil {
		return Result{}, err
	}
	if reply.Code != OK && reply.Result.Refusal != nil {
		return reply.Result, reply.Result.Refusal
	}
	return reply.Result, reply.Code.Err()
}

// Call submits one operation and returns its reply, whatever its code. It returns an error only if there is no reply: that
// of ctx, or that of the session, such as [ErrSessionClosed]. See also [ErrNotSent]. When ctx ends, the session stays
// usable.
func (c *Caller) Call(ctx context.Context, op Op) (Message, error) {
	replies, err := c.CallAll(ctx, op)
	if err != nil {
		return Message{}, err
	}
	return replies[0], nil
}

// CallAll submits operations one after the other without waiting, and returns their replies in the same order. They are not
// a transaction: each succeeds or fails by itself. With an error it returns the replies up to the first that is missing.
func (c *Caller) CallAll(ctx context.Context, ops ...Op) ([]Message, error) {
	k, sent, unsent := c.submit(ctx, ops)
	if unsent != nil && sent == 0 {
		return nil, taggedError{unsent, ErrNotSent}
	}
	if sent == 0 {
		return []Message{}, nil
	}
	var err error
	select {
	case <-k.complete:
		return k.replies[:sent], unsent
	case <-ctx.Done():
		err = ctx.Err()
	case <-c.done:
		err = c.Err()
	}
	if answered := c.abandon(k, 0, sent); answered < sent { // replies that have arrived count more than an error
		return k.replies[:answered], err
	}
	return k.replies[:sent], unsent
}

// Events returns the channel on which the events of the session's watches arrive, in order. It is never closed: select on
// [Caller.Done] too. Unread events do not delay replies, but more than 65,536 of them end the Caller with [ErrOverwhelmed].
// Events that are unread when the session ends are dropped.
func (c *Caller) Events() <-chan Event { return c.events }

// Done returns a channel that is closed when the session is no longer served here. Its watches are then gone.
func (c *Caller) Done() <-chan struct{} { return c.done }

// Err returns nil until Done is closed, and then the reason.
func (c *Caller) Err() error {
	select {
	case <-c.done:
		return context.Cause(c.ctx)
	default:
		return nil
	}
}

// Close ends the session, which deletes its ephemeral nodes, and waits for the Caller's goroutines. If the server does not
// confirm that before ctx ends, Close returns an error, and the session expires after its timeout.
func (c *Caller) Close(ctx context.Context) error {
	_, err := c.Do(ctx, Op{Kind: OpCloseSession})
	c.stop(ErrSessionClosed)
	_ = c.release()
	c.running.Wait()
	return err
}

// submit hands operations to the session until one fails. It returns the call that gets the replies, and how many it sent.
func (c *Caller) submit(ctx context.Context, ops []Op) (k *call, sent int, err error) {
	if err := c.Err(); err != nil {
		return nil, 0, err
	}
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-c.done:
		return nil, 0, c.Err()
	case <-ctx.Done():
		return nil, 0, ctx.Err()
	}
	k = c.expect(len(ops))
	for i := range ops {
		c.unanswered.Add(1)
		if err := c.send(ctx, k.first+uint64(i), &ops[i]); err != nil {
			c.unanswered.Add(-1)
			c.abandon(k, i, len(ops))
			return k, i, err
		}
	}
	return k, len(ops), nil
}

// send submits an operation, unless it is a write whose context has ended. The session may still end, because a frontend
// that stops often has no other context.
func (c *Caller) send(ctx context.Context, cookie uint64, op *Op) error {
	if op.Kind.Writes() && op.Kind != OpCloseSession && ctx.Err() != nil {
		return ctx.Err()
	}
	if note := NoteFor(ctx, op); note != op.Note {
		op = new(*op)
		op.Note = note
	}
	return c.session.Submit(ctx, cookie, op)
}

// expect gives the next n cookies to a new call. The caller has the turn.
func (c *Caller) expect(n int) *call {
	k := &call{first: c.cookie + 1, replies: make([]Message, n), missing: n, complete: make(chan struct{})}
	c.mu.Lock()
	defer c.mu.Unlock()
	for range n {
		c.cookie++
		c.pending[c.cookie] = k
	}
	return k
}

// deliver puts a reply into its call, unless that has given up.
func (c *Caller) deliver(reply *Message) {
	c.unanswered.Add(-1)
	c.mu.Lock()
	defer c.mu.Unlock()
	if k := c.pending[reply.Cookie]; k != nil {
		k.replies[reply.Cookie-k.first] = *reply
		c.settle(k, reply.Cookie)
	}
}

// abandon stops waiting for the replies of a call from one index up to another. It returns the first of these indexes whose
// reply was missing, or to.
func (c *Caller) abandon(k *call, from, to int) (firstMissing int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	firstMissing = to
	for i := from; i < to; i++ {
		if cookie := k.first + uint64(i); c.pending[cookie] != nil {
			c.settle(k, cookie)
			firstMissing = min(firstMissing, i)
		}
	}
	return firstMissing
}

// settle ends the wait for one reply, and completes the call if that was the last. The caller holds mu.
func (c *Caller) settle(k *call, cookie uint64) {
	delete(c.pending, cookie)
	if k.missing--; k.missing == 0 {
		close(k.complete)
	}
}

// receive passes on replies and events until the session ends, and then releases the session.
func (c *Caller) receive() {
	defer close(c.done)
	defer c.release()
	messages := make([]Message, 16)
	for c.ctx.Err() == nil {
		n, err := c.session.Next(c.ctx, messages)
		for i := range messages[:n] {
			if m := &messages[i]; m.Event != nil {
				c.queueEvent(*m.Event)
			} else {
				c.deliver(m)
			}
		}
		clear(messages[:n]) // so that they do not keep data in memory
		if err != nil {
			c.stop(err)
		}
	}
}

// ping keeps the session alive until it ends.
func (c *Caller) ping(interval time.Duration) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-c.ctx.Done():
			return
		}
		if _, err := c.Call(c.ctx, Op{Kind: OpPing}); err != nil {
			// A session that has ended may have replies left, and receive stops when it has passed them on.
			if errors.Is(err, ErrNotSent) && !errors.Is(err, ErrSessionClosed) {
				c.stop(taggedError{errors.Unwrap(err), ErrSessionClosed})
			}
			return
		}
	}
}

// queueEvent keeps an event until the user reads it.
func (c *Caller) queueEvent(event Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.unread) == maxUnreadEvents {
		c.stop(taggedError{ErrOverwhelmed, ErrSessionClosed})
		return
	}
	if c.unread = append(c.unread, event); len(c.unread) == 1 {
		c.running.Go(func() { c.forwardEvents(event) })
	}
}

// forwardEvents offers the unread events to the user, beginning with next, until none is left or the session ends.
func (c *Caller) forwardEvents(next Event) {
	for more := true; more; {
		select {
		case c.events <- next:
		case <-c.ctx.Done():
			return
		}
		c.mu.Lock()
		c.unread = c.unread[1:]
		if more = len(c.unread) > 0; more {
			next = c.unread[0]
		}
		c.mu.Unlock()
	}
}

// taggedError has the text of its cause, and errors.Is finds both the cause and the tag in it.
type taggedError struct{ cause, tag error }

func (e taggedError) Error() string        { return e.cause.Error() }
func (e taggedError) Unwrap() error        { return e.cause }
func (e taggedError) Is(target error) bool { return target == e.tag }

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
