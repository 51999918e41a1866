package http

import (
	"context"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

const (
	sessionTimeout = 12 * time.Second // asked for; the host may give another one
	openTimeout    = 10 * time.Second // for a session to open
	closeTimeout   = time.Second      // for it to close
)

// callers are the sessions of all logins that have sent something lately.
type callers struct {
	host    sdk.Host
	maxData int             // see Config.MaxData
	urgent  bool            // its limits make it close idle sessions, but refuse none; the places of its requests limit the rest
	ctx     context.Context // ends with the server
	running sync.WaitGroup

	mu   sync.Mutex // guards all below, and the number of users of each caller
	open map[login]*caller
	each map[string]int // callers from each address
}

func newCallers(ctx context.Context, host sdk.Host, maxData int, urgent bool) *callers {
	return &callers{host: host, maxData: maxData, urgent: urgent, ctx: ctx, open: make(map[login]*caller), each: make(map[string]int)}
}

// close waits until the sessions are closed. The context of the server has ended, or the server has failed.
func (p *callers) close() {
	p.mu.Lock()
	for _, c := range p.open {
		c.stop()
	}
	p.mu.Unlock()
	p.running.Wait()
}

// enter returns the session of a login, which it opens if there is none. The caller of enter must call leave.
func (p *callers) enter(ctx context.Context, l login, proof *proof) (*caller, error) {
	c, err := p.take(l, proof)
	if err != nil {
		return nil, err
	}
	select {
	case <-c.ready:
		err = c.failed
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		p.leave(c)
		return nil, err
	}
	return c, nil
}

// take is enter without waiting until the session is open.
func (p *callers) take(l login, proof *proof) (*caller, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.open[l]; c != nil {
		c.users, c.used = c.users+1, true
		return c, nil
	}
	if p.ctx.Err() != nil || !p.makeRoom(l.address) && !p.urgent {
		return nil, errBusy
	}
	c := newCaller(p.ctx, l, *proof, p.maxData)
	c.users, c.used = 1, true
	p.open[l] = c
	p.each[l.address]++
	p.running.Go(func() {
		defer p.forget(c)
		c.run(p)
	})
	return c, nil
}

// makeRoom reports whether an address may open another session. At a limit it closes an idle one: of this address if that
// has reached its own limit, and otherwise of the address that has most. The caller holds mu.
func (p *callers) makeRoom(address string) bool {
	ownLimit := p.each[address] >= maxPerAddress
	if !ownLimit && len(p.open) < maxCallers {
		return true
	}
	var idle *caller
	for l, c := range p.open {
		if c.users == 0 && (!ownLimit || l.address == address) && (idle == nil || p.each[l.address] > p.each[idle.login.address]) {
			idle = c
		}
	}
	if idle != nil {
		p.drop(idle)
		idle.stop()
	}
	return idle != nil
}

func (p *callers) leave(c *caller) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.users--
}

// forget lets the next request of the login open another session. It may be called twice.
func (p *callers) forget(c *caller) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.drop(c)
}

func (p *callers) drop(c *caller) {
	if p.open[c.login] != c {
		return
	}
	delete(p.open, c.login)
	if p.each[c.login.address]--; p.each[c.login.address] == 0 {
		delete(p.each, c.login.address)
	}
}

// idle reports whether a session has had no request since the last call of idle. Such a session gets no further requests.
func (p *callers) idle(c *caller) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.users > 0 || c.used {
		c.used = false
		return false
	}
	p.drop(c)
	return true
}
