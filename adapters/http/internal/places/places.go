// Package places limits how many requests run at a time, so that no client can take all places.
//
// A client is a login at an address. It gets a place while it has fewer than are free, so alone it gets half of them. An
// address gets one while it has fewer than twice as many as are free, so a client that invents logins gets two thirds. A
// place that becomes free goes to the address that has fewest, and there to the login that has fewest; equals take turns.
//
// The package has no goroutines.
package places

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"sync"
)

const (
	maxWaiting = 8 << 20 // bytes of the waiting bodies of one client; an address may have twice as many
	leastBody  = 8 << 10 // bytes with which a smaller body counts, which limits the number of requests
)

var errCrowded = errors.New("too many requests of this client wait")

// Pool has a number of places. Many goroutines may use it at once.
type Pool struct {
	mu      sync.Mutex // guards the fields below, and the shares
	free    int
	clock   uint64              // counts the turns
	shares  map[key]*share      // of the clients and addresses that have or want a place
	waiting map[*share]struct{} // the clients whose queue is not empty
}

// key names a client, or without a login an address.
type key struct {
	address string
	login   any
}

// share counts the requests of a client or an address.
type share struct {
	key
	held     int
	requests int    // that have or want a place
	bytes    int    // of the bodies that wait
	turn     uint64 // the clock when it came, or when it last gave a place back

	ofAddress *share    // of a client
	queue     list.List // of a client: a channel for each request that waits, which is closed when that has its place
}

// New returns a pool of so many places.
func New(size int) *Pool {
	return &Pool{free: size, shares: make(map[key]*share), waiting: make(map[*share]struct{})}
}

// Take calls TakeFor for a request without a body.
func (p *Pool) Take(ctx context.Context, address string, login any) (release func(), err error) {
	return p.TakeFor(ctx, address, login, 0, func() {})
}

// TakeFor returns a place for a request whose body has so many bytes. If it has to wait, it calls waits first. It fails when
// ctx ends, or at once if too much of the client or its address waits. The login is a comparable value that is not nil. The
// request calls release when it is done; further calls have no effect.
func (p *Pool) TakeFor(ctx context.Context, address string, login any, body int, waits func()) (release func(), err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	client := p.enter(key{address, login})
	client.ofAddress = p.enter(key{address: address})
	if p.mayTake(client) {
		p.take(client)
	} else if err := p.wait(ctx, client, min(max(body, leastBody), maxWaiting), waits); err != nil {
		p.leave(client)
		return nil, err
	}
	return sync.OnceFunc(func() { p.release(client) }), nil
}

// Wanted reports whether a request waits for a place.
func (p *Pool) Wanted() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.waiting) > 0
}

// release gives a place back, and hands out those that others may take now.
func (p *Pool) release(client *share) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free, p.clock = p.free+1, p.clock+1
	for _, s := range []*share{client, client.ofAddress} {
		s.held, s.turn = s.held-1, p.clock
	}
	p.leave(client)
	for next := p.next(); next != nil; next = p.next() {
		p.take(next)
		close(p.dequeue(next, next.queue.Front()))
	}
}

// enter adds a request to a share. The caller holds mu, as for the methods below.
func (p *Pool) enter(k key) *share {
	s := p.shares[k]
	if s == nil {
		p.clock++
		s = &share{key: k, turn: p.clock}
		p.shares[k] = s
	}
	s.requests++
	return s
}

func (p *Pool) leave(client *share) {
	for _, s := range []*share{client, client.ofAddress} {
		if s.requests--; s.requests == 0 {
			delete(p.shares, s.key)
		}
	}
}

func (p *Pool) mayTake(client *share) bool {
	return client.held < p.free && client.ofAddress.held < 2*p.free
}

func (p *Pool) take(client *share) {
	p.free--
	client.held++
	client.ofAddress.held++
}

// wait releases mu until the request has a place or ctx ends. It returns nil if the request has one.
func (p *Pool) wait(ctx context.Context, client *share, bytes int, waits func()) error {
	address := client.ofAddress
	if client.bytes+bytes > maxWaiting || address.bytes+bytes > 2*maxWaiting {
		return errCrowded
	}
	client.bytes, address.bytes = client.bytes+bytes, address.bytes+bytes
	granted := make(chan struct{})
	entry := client.queue.PushBack(granted)
	p.waiting[client] = struct{}{}
	p.mu.Unlock()
	waits()
	select {
	case <-granted:
	case <-ctx.Done():
	}
	p.mu.Lock()
	client.bytes, address.bytes = client.bytes-bytes, address.bytes-bytes
	select {
	case <-granted:
		return nil
	default:
		p.dequeue(client, entry)
		return ctx.Err()
	}
}

func (p *Pool) dequeue(client *share, entry *list.Element) chan struct{} {
	if client.queue.Len() == 1 {
		delete(p.waiting, client)
	}
	return client.queue.Remove(entry).(chan struct{})
}

// next returns the waiting client that gets the next place, or nil.
func (p *Pool) next() (best *share) {
	for client := range p.waiting {
		if p.mayTake(client) && (best == nil || cmp.Or(client.ofAddress.compare(best.ofAddress), client.compare(best)) < 0) {
			best = client
		}
	}
	return best
}

func (s *share) compare(other *share) int {
	return cmp.Or(cmp.Compare(s.held, other.held), cmp.Compare(s.turn, other.turn))
}
