package stats

import (
	"sync"
	"sync/atomic"
)

// Port has the counters of a port that belong to no open connection. Its zero value is ready to use.
type Port struct {
	// These count errors since the port was opened. Nothing resets them.
	Refused      atomic.Int64 // connections over a limit
	Malformed    atomic.Int64 // connections closed for bytes that cannot be decoded
	Slow         atomic.Int64 // connections closed because the client did not read
	NoHandshake  atomic.Int64 // connections closed because the handshake did not arrive in time
	Oversized    atomic.Int64 // requests over the frame limit that got a reply
	FailedLogins atomic.Int64 // failed steps of SASL logins

	Paths PathTap

	mu     sync.Mutex // guards the fields below
	closed Totals
	ended  map[*[]*Conn]bool // a list for each running call of CollectEnded
}

// maxEnded is how many connections CollectEnded returns.
const maxEnded = 10_000

// CollectEnded keeps the connections that end from now on. The caller must call stop, which returns them.
func (p *Port) CollectEnded() (stop func() []*Conn) {
	list := new([]*Conn)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ended == nil {
		p.ended = make(map[*[]*Conn]bool)
	}
	p.ended[list] = true
	return func() []*Conn {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.ended, list)
		return *list
	}
}

// AddClosed keeps the share of a connection that has ended.
func (p *Port) AddClosed(c *Conn) {
	share := c.State().Share
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed.Add(&share)
	for list := range p.ended {
		if len(*list) < maxEnded {
			*list = append(*list, c)
		}
	}
}

// Closed returns the totals of the connections that have ended since ResetClosed.
func (p *Port) Closed() Totals {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.closed
}

// ResetClosed forgets the connections that have ended.
func (p *Port) ResetClosed() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = Totals{}
}
