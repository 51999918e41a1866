package leasetime

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

const (
	fullQuestion   = 256 << 10 // bytes, after which further requests wait for the next question
	retryAfter     = 50 * time.Millisecond
	clockTolerance = 250 // milliseconds by which the leader's wall clock may differ from this member's
)

// Log carries questions to the leader's Timer. replica.Log implements it.
type Log interface {
	AskLeader(ctx context.Context, question []byte) (answer []byte, err error)
}

// Asker asks the leader about leases. The requests that arrive while one question is on its way share the next one.
type Asker struct {
	log    Log
	store  *store.Store
	now    func() time.Time // the wall clock
	wanted chan struct{}    // of capacity one: a question waits

	mu      sync.Mutex  // guards waiting, and the questions in it
	waiting []*question // only the last one grows
}

type question struct {
	text     []byte
	requests int
	done     chan struct{} // closed when the fields below are set
	answer   []byte
	err      error
}

// NewAsker returns an asker, which needs a goroutine in Run.
func NewAsker(log Log, s *store.Store, now func() time.Time) *Asker {
	return &Asker{log: log, store: s, now: now, wanted: make(chan struct{}, 1)}
}

// RenewLeases returns the replies to renewals. A reply is nil if its renewal must go through the log. That works in any
// case.
func (a *Asker) RenewLeases(ctx context.Context, renewals []txn.Txn) []*sdk.Message {
	var requests []byte
	for i := range renewals {
		requests = appendRequest(requests, renewals[i].Identities, renewals[i].Op.Lease, true)
	}
	replies := make([]*sdk.Message, len(renewals))
	answer, err := a.ask(ctx, requests, len(renewals))
	if err != nil {
		return replies
	}
	a.store.View(func(state *fsm.State) { // it is at least as new as the leader's was
		for i := range renewals {
			result, code := use(state, renewals[i].Identities, renewals[i].Op.Lease)
			if r, renewed := renewalAt(answer, i); renewed && code == sdk.OK {
				result.Stat.Mtime = a.wallTime(r)
				replies[i] = &sdk.Message{Result: result}
			} else if code == sdk.CodeNoLease {
				replies[i] = &sdk.Message{Code: code}
			}
		}
	})
	return replies
}

// LastRenewal returns the wall time from which the time to live of a lease counts, or 0 if the leader does not know the
// lease. It tries until ctx ends.
func (a *Asker) LastRenewal(ctx context.Context, id int64) int64 {
	for ctx.Err() == nil {
		if answer, err := a.ask(ctx, appendRequest(nil, nil, id, false), 1); err == nil {
			if r, known := renewalAt(answer, 0); known {
				return a.wallTime(r)
			}
			return 0
		}
		select {
		case <-time.After(retryAfter):
		case <-ctx.Done():
		}
	}
	return 0
}

// wallTime returns the time of a renewal by this member's clock, so that its frontends can tell the time left. It prefers
// the leader's number, which is the same at each call.
func (a *Asker) wallTime(r renewal) int64 {
	own := a.now().UnixMilli() - r.age
	if max(own-r.wall, r.wall-own) <= clockTolerance {
		return r.wall
	}
	return own
}

// ask adds requests to the next question, and returns their part of the answer.
func (a *Asker) ask(ctx context.Context, requests []byte, count int) ([]byte, error) {
	a.mu.Lock()
	if len(a.waiting) == 0 || len(a.waiting[len(a.waiting)-1].text) >= fullQuestion {
		a.waiting = append(a.waiting, &question{done: make(chan struct{})})
	}
	q := a.waiting[len(a.waiting)-1]
	first := q.requests
	q.text, q.requests = append(q.text, requests...), first+count
	a.mu.Unlock()
	select {
	case a.wanted <- struct{}{}:
	default:
	}
	select {
	case <-q.done:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if q.err != nil {
		return nil, q.err
	}
	return q.answer[first*renewalSize:], nil
}

// Run sends one question after the other, until ctx ends.
func (a *Asker) Run(ctx context.Context) {
	for {
		select {
		case <-a.wanted:
		case <-ctx.Done():
			return
		}
		for q := a.take(); q != nil; q = a.take() {
			answer, err := a.log.AskLeader(ctx, q.text)
			if err == nil && len(answer) != q.requests*renewalSize {
				err = errAnswer
			}
			q.answer, q.err = slices.Clone(answer), err
			close(q.done)
		}
	}
}

func (a *Asker) take() *question {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.waiting) == 0 {
		return nil
	}
	q := a.waiting[0]
	a.waiting = slices.Delete(a.waiting, 0, 1)
	return q
}
