// Package hosts remembers the IP addresses of the members' host names, so that members connect while DNS fails, hangs or is
// slow. An answer of DNS always replaces what is remembered. A failure never does, because a broken name server also says
// that a name does not exist.
//
// A Cache has one goroutine for each name that it is looking up. They end with its context.
package hosts

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	patience      = 100 * time.Millisecond // for an answer, if the name has had one before
	lookupTimeout = 30 * time.Second       // longer than a dial, so that the next dial has the answer of a slow name server
	refreshEvery  = 10 * time.Second
	recentEvery   = time.Second // Recent looks up a name at most this often
)

// ErrPending is in the error of a lookup that still runs.
var ErrPending = errors.New("DNS has not answered in time")

// LookupFunc returns the addresses of a host name.
type LookupFunc func(ctx context.Context, name string) ([]netip.Addr, error)

// System is the LookupFunc that asks net.DefaultResolver.
func System(ctx context.Context, name string) ([]netip.Addr, error) {
	return net.DefaultResolver.LookupNetIP(ctx, "ip", name)
}

// Name returns the host name in HOST:PORT, or "" if the address has none.
func Name(address string) string {
	host, _, _ := net.SplitHostPort(address)
	if _, err := netip.ParseAddr(host); err == nil {
		return ""
	}
	return host
}

// Cache looks up names, and keeps the last answer for each. Many goroutines may use it at once.
type Cache struct {
	ctx     context.Context
	ask     LookupFunc
	running sync.WaitGroup

	mu    sync.Mutex // guards names, its entries, and the start of goroutines
	names map[string]*entry
}

type entry struct {
	addrs    []netip.Addr // of the last answer
	answered time.Time
	caller   netip.Addr // from which the host has connected since
	last     *lookup
}

// lookup is one question to DNS.
type lookup struct {
	began time.Time
	done  chan struct{}
	err   error // set before done is closed
}

// result reports whether the lookup has ended, and returns an error unless it has an answer.
func (l *lookup) result(name string) (ended bool, err error) {
	select {
	case <-l.done:
		return true, l.err
	default:
		return false, &net.DNSError{Name: name, Err: ErrPending.Error(), UnwrapErr: ErrPending, IsTimeout: true}
	}
}

// New returns an empty cache, which looks up names until ctx ends.
func New(ctx context.Context, ask LookupFunc) *Cache {
	return &Cache{ctx: ctx, ask: ask, names: map[string]*entry{}}
}

// Wait waits for the goroutines of a cache whose context has ended.
func (c *Cache) Wait() {
	c.mu.Lock()
	clear(c.names)
	c.mu.Unlock()
	c.running.Wait()
}

// Add takes the answers of an earlier run.
func (c *Cache) Add(known Table) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, addrs := range known {
		c.entry(name).addrs = addrs
	}
}

// entry returns the entry of a name, which may be new. The caller holds the lock.
func (c *Cache) entry(name string) *entry {
	if c.names[name] == nil {
		c.names[name] = new(entry)
	}
	return c.names[name]
}

// Answer says where to look for a host.
type Answer struct {
	Addrs  []netip.Addr // must not be changed
	Err    error        // why DNS has not confirmed Addrs; nil if it has
	Caller netip.Addr   // only with Err: the host has connected from this other address, which may be that of a proxy
}

// Resolve asks DNS for a name. It waits only briefly if it knows an address.
func (c *Cache) Resolve(ctx context.Context, name string) Answer {
	c.mu.Lock()
	e := c.entry(name)
	l := c.start(name, e)
	var impatient <-chan time.Time
	if len(e.addrs) > 0 || e.caller.IsValid() {
		impatient = time.After(patience - time.Since(l.began))
	}
	c.mu.Unlock()
	select {
	case <-l.done:
	case <-impatient:
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	_, err := l.result(name)
	answer := Answer{Addrs: e.addrs, Err: err}
	if err != nil && !slices.Contains(e.addrs, e.caller) {
		answer.Caller = e.caller
	}
	return answer
}

// Recent is Resolve for a source that is optional and costly to ask. It waits only briefly, and returns no old answer.
// The caller must not change the result.
func (c *Cache) Recent(ctx context.Context, name string) []netip.Addr {
	c.mu.Lock()
	e := c.entry(name)
	l := e.last
	if l == nil || time.Since(l.began) >= recentEvery {
		l = c.start(name, e)
	}
	c.mu.Unlock()
	select {
	case <-l.done:
	case <-time.After(patience - time.Since(l.began)):
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(e.answered) > lookupTimeout {
		return nil
	}
	return e.addrs
}

// start returns the running lookup of a name, or a new one. The caller holds the lock.
func (c *Cache) start(name string, e *entry) *lookup {
	if e.last != nil {
		if ended, _ := e.last.result(name); !ended {
			return e.last
		}
	}
	l := &lookup{began: time.Now(), done: make(chan struct{}), err: c.ctx.Err()}
	e.last = l
	if l.err != nil {
		close(l.done)
		return l
	}
	c.running.Go(func() {
		ctx, cancel := context.WithTimeout(c.ctx, lookupTimeout)
		defer cancel()
		addrs, err := c.ask(ctx, name)
		for i := range addrs {
			addrs[i] = addrs[i].Unmap()
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if err == nil {
			e.addrs, e.answered, e.caller = addrs, time.Now(), netip.Addr{}
		}
		l.err = err
		close(l.done)
	})
	return l
}

// NoteCaller notes that a host has connected from an address. It may have restarted there while DNS fails.
func (c *Cache) NoteCaller(name string, from netip.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entry(name).caller = from.Unmap()
}

// Refresh begins to look up those of the names that have no recent answer, and forgets other names that are not in use. It
// returns the answers that it has for the names.
func (c *Cache) Refresh(names []string) Table {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := Table{}
	for _, name := range names {
		e := c.entry(name)
		if len(e.addrs) == 0 || e.last == nil || time.Since(e.last.began) >= refreshEvery {
			c.start(name, e)
		}
		if len(e.addrs) > 0 {
			known[name] = slices.SortedFunc(slices.Values(e.addrs), netip.Addr.Compare)
		}
	}
	maps.DeleteFunc(c.names, func(name string, e *entry) bool {
		return !slices.Contains(names, name) && e.last != nil && time.Since(e.last.began) > 2*lookupTimeout
	})
	return known
}
