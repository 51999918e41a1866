package core

import (
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// opened is the outcome of a request to open or resume a session.
type opened struct {
	session *session.Served
	err     error
}

// waiter is who waits for such an outcome, and whom it is for.
type waiter struct {
	outcome chan opened // of capacity one
	login   *sdk.Login
	since   time.Time // before the request entered the log
}

// pendingOpens holds the requests to open or resume a session that are in the log and not applied yet.
type pendingOpens struct {
	mu      sync.Mutex // guards the fields below; taken after the state
	waiting map[uint64]waiter
	request uint64 // number of the last one; begins with the clock, for the log may hold those of an earlier run
}

func newPendingOpens() *pendingOpens {
	return &pendingOpens{waiting: make(map[uint64]waiter), request: uint64(time.Now().UnixNano())}
}

// await numbers a request and prepares for its outcome, of which there is at most one.
func (p *pendingOpens) await(t *txn.Txn, login *sdk.Login) <-chan opened {
	w := waiter{outcome: make(chan opened, 1), login: login, since: time.Now()}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.request++
	t.Request = p.request
	p.waiting[t.Request] = w
	return w.outcome
}

func (p *pendingOpens) forget(request uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.waiting, request)
}

// dropRequest forgets a request whose client no longer waits. If the node has opened the session already, it stops serving
// it, and the session expires.
func (p *pendingOpens) dropRequest(request uint64, outcome <-chan opened) {
	p.forget(request)
	select {
	case o := <-outcome:
		if o.session != nil {
			_ = o.session.Close() // never fails
		}
	default:
	}
}

// answer gives a request its outcome, which is made only when someone still waits for it.
func (p *pendingOpens) answer(request uint64, outcome func(waiter) opened) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if w, ok := p.waiting[request]; ok {
		delete(p.waiting, request)
		w.outcome <- outcome(w)
	}
}

// failAll answers every request with err: what they wait for may be lost.
func (p *pendingOpens) failAll(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for request, w := range p.waiting {
		delete(p.waiting, request)
		w.outcome <- opened{err: err}
	}
}
