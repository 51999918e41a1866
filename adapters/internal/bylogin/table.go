// Package bylogin lets the requests with one login share what a frontend keeps for it, above all its sessions. It is for
// protocols in which each request brings its own login, such as HTTP and etcd's.
//
// # Goroutines
//
// Each entry has one, which runs the frontend's function. [Table.Close] waits for them.
package bylogin

import (
	"context"
	"errors"
	"sync"
	"time"
)

// The errors of Table.Add.
var (
	ErrFull      = errors.New("the table is full, and every login has a request")
	ErrGroupFull = errors.New("the group is full, and each of its logins has a request")
	ErrClosed    = errors.New("the table is closed")
)

// Limits bound a Table. At a limit it ends an entry that has no request.
type Limits struct {
	Total    int
	PerGroup int           // so that one address or account cannot lock the others out
	Soft     bool          // if every entry has a request, exceed the limit instead of refusing
	Idle     time.Duration // an entry ends after this time without a request
}

// Table has a value for each login that has sent a request lately. Many goroutines may use it at once.
type Table[Login comparable, V any] struct {
	limits  Limits
	life    context.Context
	end     context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex // guards the maps, and requests and left of each entry
	entries map[Login]*Entry[Login, V]
	groups  map[string]int // the number of entries in each
}

// Entry is the place of one login in a Table.
type Entry[Login comparable, V any] struct {
	Value V

	table *Table[Login, V]
	login Login
	group string
	life  context.Context
	end   context.CancelFunc
	idle  *time.Timer

	requests int       // that have not left
	left     time.Time // when the last one did
}

// New returns a table whose entries end with ctx. It must be closed.
func New[Login comparable, V any](ctx context.Context, limits Limits) *Table[Login, V] {
	t := &Table[Login, V]{limits: limits, entries: map[Login]*Entry[Login, V]{}, groups: map[string]int{}}
	t.life, t.end = context.WithCancel(ctx)
	return t
}

// Close ends all entries, and waits for their goroutines.
func (t *Table[Login, V]) Close() {
	t.mu.Lock() // Add then starts no more
	t.end()
	t.mu.Unlock()
	t.running.Wait()
}

// Join returns the entry of a login, and counts a request until Leave. It returns nil if there is none.
func (t *Table[Login, V]) Join(login Login) *Entry[Login, V] {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.join(login)
}

func (t *Table[Login, V]) join(login Login) *Entry[Login, V] {
	e := t.entries[login]
	if e == nil || t.life.Err() != nil {
		return nil
	}
	e.requests++
	return e
}

// Add works like Join, but makes the entry if there is none. It gets the value from create, which must neither wait nor
// call the table. Then it calls run in a new goroutine. The entry ends when run returns, and run must return when the
// entry's context ends.
func (t *Table[Login, V]) Add(login Login, group string, create func(*Entry[Login, V]) V, run func(V)) (*Entry[Login, V], error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.join(login); e != nil {
		return e, nil
	}
	if t.life.Err() != nil {
		return nil, ErrClosed
	}
	err := t.makeRoom(group)
	if err != nil && !t.limits.Soft {
		return nil, err
	}
	e := &Entry[Login, V]{table: t, login: login, group: group, requests: 1}
	e.life, e.end = context.WithCancel(t.life)
	e.idle = time.AfterFunc(t.limits.Idle, e.endIfIdle)
	e.Value = create(e)
	t.entries[login] = e
	t.groups[group]++
	t.running.Go(func() {
		defer e.End()
		run(e.Value)
	})
	return e, nil
}

// makeRoom returns an error unless a group may have another entry. At a limit it ends one without a request: of this group
// if that has reached its own limit, and otherwise of the group that has most. The caller holds mu.
func (t *Table[Login, V]) makeRoom(group string) error {
	groupFull := t.groups[group] >= t.limits.PerGroup
	if !groupFull && len(t.entries) < t.limits.Total {
		return nil
	}
	var idle *Entry[Login, V]
	for _, e := range t.entries {
		if e.requests == 0 && (!groupFull || e.group == group) && (idle == nil || t.groups[e.group] > t.groups[idle.group]) {
			idle = e
		}
	}
	switch {
	case idle != nil:
		t.remove(idle)
		return nil
	case groupFull:
		return ErrGroupFull
	}
	return ErrFull
}

// remove ends an entry, unless it has ended. The caller holds mu.
func (t *Table[Login, V]) remove(e *Entry[Login, V]) {
	if t.entries[e.login] != e {
		return
	}
	e.end()
	e.idle.Stop()
	delete(t.entries, e.login)
	t.groups[e.group]--
	if t.groups[e.group] == 0 {
		delete(t.groups, e.group)
	}
}

// Context returns a context that ends with the entry.
func (e *Entry[Login, V]) Context() context.Context { return e.life }

// Retain counts one more request, for work that outlasts its own.
func (e *Entry[Login, V]) Retain() {
	e.table.mu.Lock()
	defer e.table.mu.Unlock()
	e.requests++
}

// Leave ends a request.
func (e *Entry[Login, V]) Leave() {
	now := time.Now()
	e.table.mu.Lock()
	defer e.table.mu.Unlock()
	e.requests--
	e.left = now
}

// End ends the entry, so that the next request of its login makes another. It may be called twice.
func (e *Entry[Login, V]) End() {
	e.table.mu.Lock()
	defer e.table.mu.Unlock()
	e.table.remove(e)
}

// endIfIdle ends an entry that has had no request for Limits.Idle, and otherwise sets the timer again.
func (e *Entry[Login, V]) endIfIdle() {
	t := e.table
	t.mu.Lock()
	defer t.mu.Unlock()
	rest := t.limits.Idle
	if e.requests == 0 {
		rest -= time.Since(e.left)
	}
	if rest <= 0 || e.life.Err() != nil {
		t.remove(e)
		return
	}
	e.idle.Reset(rest)
}
