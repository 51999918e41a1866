// Package bylogin lets the requests with one login share what a frontend keeps for it, above all its sessions. It is for
// protocols in which each request brings its own login, such as HTTP and etcd's.
//
// # Goroutines
//
// Each entry has one, which runs the frontend's function. [Table.Close] waits for them.
package bylogin

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/share"
)

// ErrClosed is the error of Table.Add after Close.
var ErrClosed = errors.New("the table is closed")

// Limits bound a Table. At a limit it ends an entry that has no request.
type Limits struct {
	Total      int
	PerUser    int           // so that one user cannot lock the others out
	PerAddress int           // for the logins without a user
	Soft       bool          // if every entry has a request, exceed the limit instead of refusing
	Idle       time.Duration // an entry ends after this time without a request
}

// Table has a value for each login that has sent a request lately. Many goroutines may use it at once.
type Table[Login comparable, V any] struct {
	limits  Limits
	life    context.Context
	end     context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex // guards the maps, and requests and left of each entry
	entries map[Login]*Entry[Login, V]
	owners  map[share.Owner]int // the number of entries of each
}

// Entry is the place of one login in a Table.
type Entry[Login comparable, V any] struct {
	Value V

	table *Table[Login, V]
	login Login
	owner share.Owner
	life  context.Context
	end   context.CancelFunc
	idle  *time.Timer

	requests int       // that have not left
	left     time.Time // when the last one did
}

// New returns a table whose entries end with ctx. It must be closed.
func New[Login comparable, V any](ctx context.Context, limits Limits) *Table[Login, V] {
	t := &Table[Login, V]{limits: limits, entries: map[Login]*Entry[Login, V]{}, owners: map[share.Owner]int{}}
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
// entry's context ends. At a limit the error is a [share.LimitError].
func (t *Table[Login, V]) Add(login Login, owner share.Owner, create func(*Entry[Login, V]) V, run func(V)) (*Entry[Login, V], error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.join(login); e != nil {
		return e, nil
	}
	if t.life.Err() != nil {
		return nil, ErrClosed
	}
	err := t.makeRoom(owner)
	if err != nil && !t.limits.Soft {
		return nil, err
	}
	e := &Entry[Login, V]{table: t, login: login, owner: owner, requests: 1}
	e.life, e.end = context.WithCancel(t.life)
	e.idle = time.AfterFunc(t.limits.Idle, e.endIfIdle)
	e.Value = create(e)
	t.entries[login] = e
	t.owners[owner]++
	t.running.Go(func() {
		defer e.End()
		run(e.Value)
	})
	return e, nil
}

// limitOf returns how many entries an owner may have.
func (l Limits) limitOf(owner share.Owner) int {
	if owner.User == "" {
		return l.PerAddress
	}
	return l.PerUser
}

// makeRoom returns an error unless an owner may have another entry. At a limit it ends the one that is idle longest:
// of this owner if that has reached its own limit, and otherwise of the owner that has most. The caller holds mu.
func (t *Table[Login, V]) makeRoom(owner share.Owner) error {
	held := t.owners[owner]
	ownerFull := held >= t.limits.limitOf(owner)
	if !ownerFull && len(t.entries) < t.limits.Total {
		return nil
	}
	var idle *Entry[Login, V]
	for _, e := range t.entries {
		if e.requests > 0 || ownerFull && e.owner != owner {
			continue
		}
		if idle == nil || cmp.Or(t.owners[e.owner]-t.owners[idle.owner], idle.left.Compare(e.left)) > 0 {
			idle = e
		}
	}
	if idle == nil {
		return &share.LimitError{Owner: owner, What: "logins in use", Held: held, Limit: held, Total: t.limits.Total}
	}
	t.remove(idle)
	return nil
}

// Report returns how many logins of each user have a request. The others do not count, because they give way.
func (t *Table[Login, V]) Report() share.Report {
	t.mu.Lock()
	defer t.mu.Unlock()
	busy, free := map[share.Owner]int{}, t.limits.Total
	for _, e := range t.entries {
		if e.requests > 0 {
			busy[e.owner]++
			free--
		}
	}
	report := share.Report{}
	for owner, held := range busy {
		report.Add(owner, held, min(t.limits.limitOf(owner), held+free))
	}
	return report
}

// remove ends an entry, unless it has ended. The caller holds mu.
func (t *Table[Login, V]) remove(e *Entry[Login, V]) {
	if t.entries[e.login] != e {
		return
	}
	e.end()
	e.idle.Stop()
	delete(t.entries, e.login)
	t.owners[e.owner]--
	if t.owners[e.owner] == 0 {
		delete(t.owners, e.owner)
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
