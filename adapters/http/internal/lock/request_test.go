package lock_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/http/internal/lock"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// session is a lock.Session for requests that do not wait. Before its next transaction it calls meanwhile.
type session struct {
	*sdk.Caller
	meanwhile func()
}

func (s *session) Do(ctx context.Context, op sdk.Op) (sdk.Message, error) {
	if f := s.meanwhile; f != nil && op.Kind == sdk.OpMulti {
		s.meanwhile = nil
		f()
	}
	return s.Call(ctx, op)
}

func (*session) Notify(string, func()) func() { return func() {} }

// story has two contenders for one lock.
type story struct {
	*testing.T
	session  *session
	ann, ben lock.Contender
}

func begin(t *testing.T) *story {
	opened, err := clienttest.Start(t).Host().Open(t.Context(), sdk.Login{Timeout: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	s := &story{T: t, session: &session{Caller: sdk.NewCaller(opened)}}
	t.Cleanup(func() { _ = s.session.Close(context.Background()) })
	for _, c := range []*lock.Contender{&s.ann, &s.ben} {
		for c.Lease == 0 { // a new cluster first raises its feature level
			granted, err := s.session.Caller.Do(t.Context(), sdk.Op{Kind: sdk.OpGrantLease, TTL: sdk.MaxLeaseTTL})
			if err == nil {
				*c = lock.Contender{Path: "/l", Lease: granted.Attributes.Lease}
			} else if !errors.Is(err, sdk.CodeUnimplemented) {
				t.Fatal(err)
			}
		}
	}
	return s
}

// try sends a request that must end with this error, and does not withdraw it.
func (s *story) try(c lock.Contender, want error) (*lock.Request, int64) {
	s.Helper()
	r := lock.NewRequest(c, nil, 0)
	_, token, err := r.Acquire(s.Context(), s.session)
	if !errors.Is(err, want) {
		s.Fatalf("%v, want %v", err, want)
	}
	return r, token
}

// withdraw withdraws a request, and then expects this holder and so many contenders behind it.
func (s *story) withdraw(r *lock.Request, token int64, waiting int) {
	s.Helper()
	err := r.Withdraw(s.Context(), s.session)
	holder, failed := lock.Read(s.Context(), s.session, "/l")
	if err != nil || failed != nil || holder.Token != token || holder.Waiting != waiting {
		s.Errorf("%+v, want the token %d and %d behind it: %v, %v", holder, token, waiting, err, failed)
	}
}

func TestRequestGivesBackALockThatNobodyWasToldOf(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := begin(t)
		abandoned, _ := s.try(s.ann, nil)
		s.withdraw(abandoned, 0, 0)
	})
}

func TestLateRepetitionDoesNotGiveBackTheLock(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := begin(t)
		_, token := s.try(s.ann, nil)
		for range 2 {
			late, _ := s.try(s.ann, nil)
			s.withdraw(late, token, 0)
		}
	})
}

func TestOnlyTheLastRequestWithdrawsAWaiter(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := begin(t)
		_, token := s.try(s.ann, nil)
		abandoned, _ := s.try(s.ben, lock.ErrTaken)
		repeated, _ := s.try(s.ben, lock.ErrTaken)
		s.withdraw(abandoned, token, 1)
		s.withdraw(repeated, token, 0)
	})
}

// A member stands still when it is about to withdraw a request. The caller gets the lock at another member.
func TestSlowWithdrawalDoesNotTakeTheLockAway(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := begin(t)
		_, token := s.try(s.ann, nil)
		abandoned, _ := s.try(s.ben, lock.ErrTaken)
		s.session.meanwhile = func() {
			if _, err := s.ann.Release(t.Context(), s.session, token); err != nil {
				t.Fatal(err)
			}
			_, token = s.try(s.ben, nil)
		}
		if err := abandoned.Withdraw(t.Context(), s.session); err != nil {
			t.Fatal(err)
		}
		s.withdraw(abandoned, token, 0)
	})
}

// Two members have both seen that the lease is not in the queue.
func TestSimultaneousRequestsQueueOnce(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := begin(t)
		var token int64
		s.session.meanwhile = func() { _, token = s.try(s.ann, nil) }
		if _, again := s.try(s.ann, nil); again != token {
			t.Errorf("the tokens are %d and %d", token, again)
		}
	})
}
