// Package places limits how many requests run at a time, so that no user and no client can take all places.
//
// An owner is a user, or else an address. It gets two thirds of the places that the others leave. A client is one login of
// an owner, and gets half. A place that becomes free goes to the owner that has fewest, and there to the client that has
// fewest; equals take turns.
//
// The package has no goroutines.
package places

import (
	"cmp"
	"container/list"
	"context"
	"fmt"
	"sync"

	"github.com/grove-coordination/grove/adapters/internal/share"
)

const (
	maxWaiting = 8 << 20 // bytes of the waiting bodies of one client; an owner may have twice as many
	leastBody  = 8 << 10 // bytes with which a smaller body counts, which limits the number of requests
)

// Pool has a number of places. Many goroutines may use it at once.
type Pool struct {
	size int
	what string // names the requests in an error

	mu      sync.Mutex // guards the fields below, and the holders
	free    int
	clock   uint64               // counts the turns
	holders map[key]*holder      // of the clients and owners that have or want a place
	waiting map[*holder]struct{} // the clients whose queue is not empty
}

// key names a client, or without a login an owner.
type key struct {
	owner share.Owner
	login any
}

// holder counts the requests of a client or an owner.
type holder struct {
	key
	held     int
	requests int    // that have or want a place
	bytes    int    // of the bodies that wait
	turn     uint64 // the clock when it came, or when it last gave a place back

	ofOwner *holder   // of a client
	queue   list.List // of a client: a channel for each request that waits, which is closed when that has its place
}

// New returns a pool of so many places. The argument what names their requests, as in "watches".
func New(size int, what string) *Pool {
	return &Pool{size: size, what: what, free: size, holders: make(map[key]*holder), waiting: make(map[*holder]struct{})}
}

// Take calls TakeFor for a request without a body.
func (p *Pool) Take(ctx context.Context, owner share.Owner, login any) (release func(), err error) {
	return p.TakeFor(ctx, owner, login, 0, func() {})
}

// TakeFor returns a place for a request whose body has so many bytes. If it has to wait, it calls waits first. It fails when
// ctx ends, or at once if too much of the client or its owner waits. The login is a comparable value that is not nil. The
// request calls release when it is done; further calls have no effect.
func (p *Pool) TakeFor(ctx context.Context, owner share.Owner, login any, body int, waits func()) (release func(), err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	client := p.enter(key{owner, login})
	client.ofOwner = p.enter(key{owner: owner})
	if p.mayTake(client) {
		p.take(client)
	} else if err := p.wait(ctx, client, min(max(body, leastBody), maxWaiting), waits); err != nil {
		p.leave(client)
		return nil, err
	}
	return sync.OnceFunc(func() { p.release(client) }), nil
}

// TryTake works like Take for a request that lasts. It never waits, because no place may become free for hours. One client
// may have all places of its user.
func (p *Pool) TryTake(owner share.Owner, login any) (release func(), err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	client := p.enter(key{owner, login})
	client.ofOwner = p.enter(key{owner: owner})
	if client.ofOwner.held >= p.limit(client.ofOwner) || owner.User == "" && !p.mayTake(client) {
		p.leave(client)
		return nil, p.refusal(client)
	}
	p.take(client)
	return sync.OnceFunc(func() { p.release(client) }), nil
}

// Report returns the places that each user has. A login that waits has reached a limit, which may be lower than its user's.
func (p *Pool) Report() share.Report {
	p.mu.Lock()
	defer p.mu.Unlock()
	report := share.Report{}
	for _, h := range p.holders {
		if h.login == nil || h.owner.User == "" || h.queue.Len() > 0 {
			report.Add(h.owner, h.held, p.limit(h))
		}
	}
	return report
}

// Wanted reports whether a request waits for a place.
func (p *Pool) Wanted() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.waiting) > 0
}

// release gives a place back, and hands out those that others may take now.
func (p *Pool) release(client *holder) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free, p.clock = p.free+1, p.clock+1
	for _, s := range []*holder{client, client.ofOwner} {
		s.held, s.turn = s.held-1, p.clock
	}
	p.leave(client)
	for next := p.next(); next != nil; next = p.next() {
		p.take(next)
		close(p.dequeue(next, next.queue.Front()))
	}
}

// enter adds a request to a holder. The caller holds mu, as for the methods below.
func (p *Pool) enter(k key) *holder {
	s := p.holders[k]
	if s == nil {
		p.clock++
		s = &holder{key: k, turn: p.clock}
		p.holders[k] = s
	}
	s.requests++
	return s
}

func (p *Pool) leave(client *holder) {
	for _, s := range []*holder{client, client.ofOwner} {
		if s.requests--; s.requests == 0 {
			delete(p.holders, s.key)
		}
	}
}

func (p *Pool) mayTake(client *holder) bool {
	return client.held < p.limit(client) && client.ofOwner.held < p.limit(client.ofOwner)
}

// limit returns how many places a client or an owner may have now.
func (p *Pool) limit(h *holder) int {
	if h.login != nil {
		return (h.held + p.free + 1) / 2
	}
	return share.Limit(h.held, p.free)
}

// refusal returns the limit that keeps a client from a place.
func (p *Pool) refusal(client *holder) error {
	full, what := client.ofOwner, p.what
	if full.held < p.limit(full) {
		full, what = client, what+" with this login"
	}
	return &share.LimitError{Owner: client.owner, What: what, Held: full.held, Limit: p.limit(full), Total: p.size}
}

func (p *Pool) take(client *holder) {
	p.free--
	client.held++
	client.ofOwner.held++
}

// wait releases mu until the request has a place or ctx ends. It returns nil if the request has one.
func (p *Pool) wait(ctx context.Context, client *holder, bytes int, waits func()) error {
	owner := client.ofOwner
	if client.bytes+bytes > maxWaiting || owner.bytes+bytes > 2*maxWaiting {
		return fmt.Errorf("%w, and too many more wait", p.refusal(client))
	}
	client.bytes, owner.bytes = client.bytes+bytes, owner.bytes+bytes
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
	client.bytes, owner.bytes = client.bytes-bytes, owner.bytes-bytes
	select {
	case <-granted:
		return nil
	default:
		p.dequeue(client, entry)
		return p.refusal(client)
	}
}

func (p *Pool) dequeue(client *holder, entry *list.Element) chan struct{} {
	if client.queue.Len() == 1 {
		delete(p.waiting, client)
	}
	return client.queue.Remove(entry).(chan struct{})
}

// next returns the waiting client that gets the next place, or nil.
func (p *Pool) next() (best *holder) {
	for client := range p.waiting {
		if p.mayTake(client) && (best == nil || cmp.Or(client.ofOwner.compare(best.ofOwner), client.compare(best)) < 0) {
			best = client
		}
	}
	return best
}

func (s *holder) compare(other *holder) int {
	return cmp.Or(cmp.Compare(s.held, other.held), cmp.Compare(s.turn, other.turn))
}
