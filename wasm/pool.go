package wasm

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"
)

// MemoryUse describes the memory of all instances of an engine.
type MemoryUse struct {
	Bytes   uint64 // that instances have, or that are reserved for them
	Limit   uint64 // Config.TotalMemory
	Evicted uint64 // idle instances that were closed to free memory
	Waits   uint64 // how often a call has waited for memory
}

// MemoryUse returns the present values.
func (e *Engine) MemoryUse() MemoryUse {
	e.pool.mu.Lock()
	defer e.pool.mu.Unlock()
	return e.pool.use
}

// FreeIdle closes all instances that are not in a call. The compiled code stays.
func (e *Engine) FreeIdle() {
	e.pool.mu.Lock()
	defer e.pool.mu.Unlock()
	for e.pool.idleBytes > 0 {
		e.pool.evictOldest()
	}
}

// pool keeps the idle instances of all validators, and shares one memory limit between all instances. It never refuses
// memory, because a module would then fail on a good write. It closes idle instances, and then lets calls wait. One call
// at a time may exceed the limit, so that the calls cannot all wait for each other.
type pool struct {
	mu        sync.Mutex // guards all below, and the fields of each group and claim
	use       MemoryUse
	idleBytes uint64
	groups    map[groupKey]*group
	queue     []*request // oldest first
	exceeding *claim     // may exceed the limit until its call ends; nil for none
	returns   uint64     // counts the instances that became idle
}

// groupKey is equal for validators that share their instances.
type groupKey struct {
	name        string     // see Engine.LoadInGroup
	alone       *Validator // only without a name
	environment *environment
	settings    digest // zero without settings
}

// keyOf returns the key of a validator in the group with a name.
func keyOf(v *Validator, env *environment, name string) groupKey {
	key := groupKey{name: name, environment: env}
	if name == "" {
		key.alone = v
	} else if v.settings != nil {
		key.settings = sha256.Sum256(v.settings)
	}
	return key
}

// group holds what a pool knows about the validators with one key.
type group struct {
	users int      // validators
	idle  []*claim // the longest idle first
	busy  int
	usual uint64 // bytes of the instance that last became idle; a new one reserves as much
}

// claim is the memory that a pool has granted for one instance.
type claim struct {
	group    *group
	bytes    uint64
	instance *instance // that is idle; Validator.take clears it
	returned uint64    // pool.returns when it became idle
	loading  bool      // it never waits, because on_error decides about the writes that wait too long for a load
}

// request is a call that waits for memory.
type request struct {
	group   *group
	claim   *claim // that must grow; nil if the call needs an instance
	bytes   uint64 // to which the claim must grow
	granted chan *claim
}

// add registers a validator, and returns the claim for its first instance. That takes the place of an idle instance of its
// group, so many validators of one group start with one instance.
func (p *pool) add(v *Validator) *claim {
	p.mu.Lock()
	defer p.mu.Unlock()
	g := p.groups[v.key]
	if g == nil {
		g = new(group)
		p.groups[v.key] = g
	}
	if len(g.idle) > 0 {
		p.closeIdle(g, 0)
	}
	g.users, g.busy, v.group = g.users+1, g.busy+1, g
	return &claim{group: g, loading: true}
}

// remove closes the instances that a validator has used last. Its calls have all ended.
func (p *pool) remove(v *Validator) {
	p.mu.Lock()
	defer p.mu.Unlock()
	g := v.group
	for i := len(g.idle) - 1; i >= 0; i-- {
		if g.idle[i].instance.user == v {
			p.closeIdle(g, i)
		}
	}
	g.users--
	if g.users == 0 {
		delete(p.groups, v.key)
	}
}

// take returns a claim with its idle instance, or with nil if the caller must start one. It waits while it has neither.
func (p *pool) take(ctx context.Context, v *Validator) (*claim, error) {
	p.mu.Lock()
	c := p.tryTake(v.group)
	if c != nil {
		p.mu.Unlock()
		return c, nil
	}
	r := p.enqueue(request{group: v.group})
	p.mu.Unlock()
	select {
	case c = <-r.granted:
		return c, nil
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	at := slices.Index(p.queue, r)
	if at < 0 {
		return <-r.granted, nil
	}
	p.queue = slices.Delete(p.queue, at, at+1)
	return nil, fmt.Errorf("waiting for memory: %w", ctx.Err())
}

// grow waits until a claim has so many bytes. The wait ends, because fuel ends the calls before it.
func (p *pool) grow(c *claim, bytes uint64) {
	p.mu.Lock()
	if p.tryGrow(c, bytes, true) {
		p.mu.Unlock()
		return
	}
	r := p.enqueue(request{claim: c, bytes: bytes})
	p.mu.Unlock()
	<-r.granted
}

// give ends the call of a claim, and serves the calls that wait. The instance becomes idle; it is nil if it was closed.
func (p *pool) give(c *claim, in *instance) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.group.busy--
	p.use.Bytes -= c.bytes
	if p.exceeding == c {
		p.exceeding = nil
	}
	if in != nil {
		p.returns++
		*c = claim{group: c.group, bytes: uint64(cap(in.linear.bytes)), instance: in, returned: p.returns}
		c.group.idle, c.group.usual = append(c.group.idle, c), c.bytes
		p.use.Bytes += c.bytes
		p.idleBytes += c.bytes
	}
	p.evictExcess()
	p.queue = slices.DeleteFunc(p.queue, p.tryServe)
}

// The methods below need mu.

func (p *pool) enqueue(r request) *request {
	r.granted = make(chan *claim, 1)
	p.queue = append(p.queue, &r)
	p.use.Waits++
	return &r
}

// tryServe grants a request if it can, and reports whether it did.
func (p *pool) tryServe(r *request) bool {
	c := r.claim
	if c == nil {
		c = p.tryTake(r.group)
	}
	if c == nil || !p.tryGrow(c, r.bytes, true) {
		return false
	}
	r.granted <- c
	return true
}

// tryTake returns nil if the call must wait. A group that has a busy instance waits for that one, instead of exceeding
// the limit with another.
func (p *pool) tryTake(g *group) (c *claim) {
	if n := len(g.idle); n > 0 {
		c = g.idle[n-1]
		g.idle = slices.Delete(g.idle, n-1, n)
		p.idleBytes -= c.bytes
	} else {
		c = &claim{group: g}
		if !p.tryGrow(c, g.usual, g.busy == 0) {
			return nil
		}
	}
	g.busy++
	return c
}

// tryGrow raises a claim to so many bytes, or returns false if the call must wait.
func (p *pool) tryGrow(c *claim, bytes uint64, mayExceed bool) bool {
	if bytes <= c.bytes {
		return true
	}
	total := p.use.Bytes + bytes - c.bytes
	switch {
	case p.fits(total - p.idleBytes), c.loading, p.exceeding == c:
	case mayExceed && p.exceeding == nil:
		p.exceeding = c
	default:
		return false
	}
	p.use.Bytes, c.bytes = total, bytes
	p.evictExcess()
	return true
}

func (p *pool) fits(bytes uint64) bool { return p.use.Limit == 0 || bytes <= p.use.Limit }

func (p *pool) evictExcess() {
	for !p.fits(p.use.Bytes) && p.idleBytes > 0 {
		p.evictOldest()
	}
}

// evictOldest closes the instance that has been idle for the longest time. There must be one.
func (p *pool) evictOldest() {
	var oldest *group
	since := p.returns
	for _, g := range p.groups {
		if len(g.idle) > 0 && g.idle[0].returned <= since {
			oldest, since = g, g.idle[0].returned
		}
	}
	p.closeIdle(oldest, 0)
	p.use.Evicted++
}

// closeIdle closes an idle instance of a group.
func (p *pool) closeIdle(g *group, i int) {
	c := g.idle[i]
	g.idle = slices.Delete(g.idle, i, i+1)
	p.use.Bytes -= c.bytes
	p.idleBytes -= c.bytes
	c.instance.user.drop(c.instance)
}
