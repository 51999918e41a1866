package sdk

import (
	"math"
	"sync"
)

// A CallerPool lends sessions to the clients of a frontend whose clients all have the same identities. A client has a
// session to itself while it has calls in flight. So it waits behind no other client, and the gate can slow it down alone.
// Clients share a session only while all are in use. Many goroutines may use the pool at once.
type CallerPool struct {
	mu    sync.Mutex // guards the fields below
	slots []poolSlot
	clock uint64 // counts the loans that have ended
}

// poolSlot is one session of a pool.
type poolSlot struct {
	caller   *ReopeningCaller
	loans    map[any]int // calls in flight, by client
	total    int         // their sum
	last     any         // the client whose loan has ended last
	returned uint64      // the pool's clock at that time; 0 if no loan has ended
}

// NewCallerPool returns a pool that opens up to size sessions, each when it first needs it. The pool must be closed.
func NewCallerPool(host Host, login Login, size int) *CallerPool {
	p := &CallerPool{slots: make([]poolSlot, max(size, 1))}
	for i := range p.slots {
		p.slots[i] = poolSlot{caller: NewReopeningCaller(host, login), loans: map[any]int{}}
	}
	return p
}

// Borrow returns the session for a client, which is any comparable value. Call giveBack once, after the last reply.
func (p *CallerPool) Borrow(client any) (caller *ReopeningCaller, giveBack func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.choose(client)
	s.loans[client]++
	s.total++
	return s.caller, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if s.loans[client]--; s.loans[client] == 0 {
			delete(s.loans, client)
		}
		p.clock++
		s.total, s.last, s.returned = s.total-1, client, p.clock
	}
}

// choose returns the session that the client uses, or else the free one that it has used last, or else the best. The caller
// holds mu.
func (p *CallerPool) choose(client any) *poolSlot {
	var own, best *poolSlot
	least := math.MaxInt
	for i := range p.slots {
		s := &p.slots[i]
		switch load := max(s.total, s.caller.unanswered()); { // calls that have given up leave their operations behind
		case s.total > 0 && s.loans[client] > 0:
			return s
		case s.total == 0 && s.returned > 0 && s.last == client:
			own = s
		case load < least, load == least && s.returned > 0 && (best.returned == 0 || s.returned < best.returned):
			best, least = s, load // an open session comes before a new one, and then the one that has rested longest
		}
	}
	if own != nil {
		return own
	}
	return best
}

// Close closes the sessions at the same time, because each may wait for a cluster that does not answer.
func (p *CallerPool) Close() {
	var closing sync.WaitGroup
	for i := range p.slots {
		closing.Go(p.slots[i].caller.Close)
	}
	closing.Wait()
}
