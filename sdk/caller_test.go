package sdk

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const echoTimeout = 9 * time.Second

// echoSession answers each operation with its path. It holds only four messages, so Submit waits until Next is called.
// It refuses "/missing", never answers "/slow", and ends instead of accepting "/fatal".
type echoSession struct {
	out        chan Message
	closed     chan struct{}
	once       sync.Once
	submitting atomic.Bool
	pings      atomic.Int32
	ended      atomic.Bool // by OpCloseSession
	deaf       atomic.Bool // it answers nothing
	pingErr    error
}

func newEchoSession() *echoSession {
	return &echoSession{out: make(chan Message, 4), closed: make(chan struct{})}
}

func (s *echoSession) Info() SessionInfo { return SessionInfo{ID: 7, Timeout: echoTimeout} }

func (s *echoSession) Submit(ctx context.Context, cookie uint64, op *Op) error {
	if s.submitting.Swap(true) {
		panic("two goroutines submit at once")
	}
	defer s.submitting.Store(false)
	reply := Message{Cookie: cookie, Kind: op.Kind, Result: Result{Path: op.Path}}
	switch {
	case op.Path == "/fatal":
		s.Close()
		return ErrSessionClosed
	case op.Path == "/slow", s.deaf.Load():
		return nil
	case op.Path == "/missing":
		reply.Code = CodeNoNode
	case op.Kind == OpPing && s.pingErr != nil:
		return s.pingErr
	case op.Kind == OpPing:
		s.pings.Add(1)
	case op.Kind == OpCloseSession:
		s.ended.Store(true)
		defer s.Close()
	}
	select {
	case s.out <- reply:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *echoSession) Next(ctx context.Context, dst []Message) (int, error) {
	select {
	case dst[0] = <-s.out:
		return 1, nil
	case <-ctx.Done():
		return 0, ctx.Err()
	case <-s.closed:
	}
	select {
	case dst[0] = <-s.out:
		return 1, nil
	default:
		return 0, ErrSessionClosed
	}
}

func (s *echoSession) Close() error {
	s.once.Do(func() { close(s.closed) })
	return nil
}

// withCaller runs a test on virtual time. The test fails if a goroutine of the Caller outlives the session.
func withCaller(t *testing.T, test func(*testing.T, *Caller, *echoSession)) {
	synctest.Test(t, func(t *testing.T) {
		s := newEchoSession()
		defer s.Close()
		test(t, NewCaller(s), s)
	})
}

func read(path string) Op { return Op{Kind: OpGetData, Path: path} }

func TestCallerGivesEachGoroutineItsReplies(t *testing.T) {
	withCaller(t, func(t *testing.T, c *Caller, _ *echoSession) {
		var all sync.WaitGroup
		for g := range 20 {
			all.Go(func() {
				var ops []Op
				for i := range 50 { // more than the session holds
					ops = append(ops, read(fmt.Sprintf("/%d/%d", g, i)))
				}
				replies, err := c.CallAll(t.Context(), ops...)
				if err != nil || len(replies) != len(ops) {
					t.Errorf("%d replies, %v", len(replies), err)
				}
				for i, reply := range replies {
					if reply.Result.Path != ops[i].Path {
						t.Errorf("%s got the reply for %s", ops[i].Path, reply.Result.Path)
					}
				}
			})
		}
		all.Wait()
	})
}

func TestOnlyDoTurnsACodeIntoAnError(t *testing.T) {
	withCaller(t, func(t *testing.T, c *Caller, _ *echoSession) {
		if reply, err := c.Call(t.Context(), read("/missing")); err != nil || reply.Code != CodeNoNode {
			t.Errorf("Call: %v, %v", reply.Code, err)
		}
		if _, err := c.Do(t.Context(), read("/missing")); !errors.Is(err, CodeNoNode) {
			t.Errorf("Do: %v", err)
		}
	})
}

func TestCallerIgnoresALateReply(t *testing.T) {
	withCaller(t, func(t *testing.T, c *Caller, s *echoSession) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.Call(ctx, read("/slow")); !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, ErrNotSent) {
			t.Errorf("a call without a reply: %v", err)
		}
		if len(c.pending) != 0 {
			t.Error("the Caller still waits for the reply")
		}
		s.out <- Message{Cookie: 1, Result: Result{Path: "/slow"}}
		if result, err := c.Do(t.Context(), read("/next")); err != nil || result.Path != "/next" {
			t.Errorf("the next call: %q, %v", result.Path, err)
		}
	})
}

func TestCallerSaysWhetherACallMayHaveHadAnEffect(t *testing.T) {
	withCaller(t, func(t *testing.T, c *Caller, _ *echoSession) {
		replies, err := c.CallAll(t.Context(), read("/a"), read("/slow"), read("/fatal"))
		if len(replies) != 1 || !errors.Is(err, ErrSessionClosed) || errors.Is(err, ErrNotSent) {
			t.Errorf("the session ends during a call: %d replies, %v", len(replies), err)
		}
		<-c.Done()
		_, err = c.Call(t.Context(), read("/b"))
		if !errors.Is(err, ErrNotSent) || !errors.Is(err, ErrSessionClosed) || !errors.Is(c.Err(), ErrSessionClosed) {
			t.Errorf("a call after the end: %v; Err: %v", err, c.Err())
		}
	})
}

func TestCallerPingsAlsoWhileACallWaits(t *testing.T) {
	withCaller(t, func(t *testing.T, c *Caller, s *echoSession) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*echoTimeout+time.Second)
		defer cancel()
		_, _ = c.Call(ctx, read("/slow"))
		if s.pings.Load() != 6 || c.Err() != nil {
			t.Errorf("%d pings in two timeouts; Err: %v", s.pings.Load(), c.Err())
		}
	})
}

func TestCallerEndsWhenItCannotPing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newEchoSession()
		s.pingErr = ErrNotServing
		c := NewCaller(s)
		<-c.Done()
		if !errors.Is(c.Err(), ErrSessionClosed) || !errors.Is(c.Err(), ErrNotServing) || errors.Is(c.Err(), ErrNotSent) {
			t.Errorf("Err: %v", c.Err())
		}
	})
}

func TestUnreadEventsDoNotDelayReplies(t *testing.T) {
	withCaller(t, func(t *testing.T, c *Caller, s *echoSession) {
		for range 2 { // the queue fills, empties, and fills again
			for zxid := range int64(100) {
				s.out <- Message{Event: &Event{Zxid: zxid}}
			}
			if _, err := c.Do(t.Context(), read("/a")); err != nil {
				t.Fatal(err)
			}
			for zxid := range int64(100) {
				if event := <-c.Events(); event.Zxid != zxid {
					t.Fatalf("event %d instead of %d", event.Zxid, zxid)
				}
			}
		}
	})
}

func TestTooManyUnreadEventsEndTheCaller(t *testing.T) {
	withCaller(t, func(t *testing.T, c *Caller, s *echoSession) {
		for range maxUnreadEvents + 1 {
			s.out <- Message{Event: &Event{}}
		}
		synctest.Wait()
		if !errors.Is(c.Err(), ErrOverwhelmed) {
			t.Errorf("Err: %v", c.Err())
		}
	})
}

func TestCloseEndsTheSession(t *testing.T) {
	withCaller(t, func(t *testing.T, c *Caller, s *echoSession) {
		if err := c.Close(t.Context()); err != nil || !s.ended.Load() || !errors.Is(c.Err(), ErrSessionClosed) {
			t.Errorf("Close: %v; ended: %v; Err: %v", err, s.ended.Load(), c.Err())
		}
		if err := c.Close(t.Context()); !errors.Is(err, ErrSessionClosed) {
			t.Errorf("Close again: %v", err)
		}
	})
}

func TestCloseReleasesASessionThatDoesNotAnswer(t *testing.T) {
	withCaller(t, func(t *testing.T, c *Caller, s *echoSession) {
		s.deaf.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := c.Close(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Close: %v", err)
		}
		select {
		case <-s.closed:
		default:
			t.Error("the session was not released")
		}
	})
}

// echoHost opens echo sessions, and remembers them.
type echoHost struct {
	UnimplementedHost
	sessions []*echoSession
	down     bool
}

func (h *echoHost) Open(context.Context, Login) (Session, error) {
	if h.down {
		return nil, ErrNotServing
	}
	h.sessions = append(h.sessions, newEchoSession())
	return h.last(), nil
}

func (h *echoHost) last() *echoSession { return h.sessions[len(h.sessions)-1] }

// The session ends between calls, under a read and under a write. Only the write fails, because it may have been applied.
func TestReopeningCallerSurvivesItsSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := new(echoHost)
		caller := NewReopeningCaller(host, Login{})
		expect := func(when string, kind OpKind, want error, sessions int) {
			t.Helper()
			if _, err := caller.Do(t.Context(), Op{Kind: kind, Path: "/a"}); !errors.Is(err, want) || len(host.sessions) != sessions {
				t.Fatalf("%s: %v after %d sessions, want %v after %d", when, err, len(host.sessions), want, sessions)
			}
		}
		endUnderNextCall := func() {
			session := host.last()
			session.deaf.Store(true)
			go func() { synctest.Wait(); session.Close() }()
		}
		expect("first call", OpSetData, nil, 1)
		expect("second call", OpGetData, nil, 1)
		host.last().Close()
		synctest.Wait()
		expect("between calls", OpSetData, nil, 2)
		endUnderNextCall()
		expect("under a read", OpGetData, nil, 3)
		endUnderNextCall()
		expect("under a write", OpSetData, ErrSessionClosed, 3)
		host.down = true
		expect("without a quorum", OpSetData, ErrNotSent, 3)
		host.down = false
		expect("with a quorum", OpSetData, nil, 4)
		caller.Close()
		expect("after Close", OpGetData, ErrSessionClosed, 4)
		if !host.last().ended.Load() {
			t.Error("Close has left the session")
		}
	})
}
