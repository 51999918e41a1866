// Package keywait remembers which keys have changed recently, and wakes the reads that wait for a change.
//
// It is local to a member, and needs no retention of earlier revisions. A root costs nothing until a client reads it.
package keywait

import (
	"slices"
	"sort"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

const (
	maxBytes    = 1 << 20 // of the changes of one root
	changeBytes = 48      // the memory of a change beside its key
)

// Table has the recent changes and the waiters of all roots. The zero value is ready. Every caller holds the state.
type Table struct {
	mu    sync.Mutex // guards roots, and all that they refer to
	roots map[sdk.KeyRoot]*recent
}

// recent has all changes of one root after the revision floor.
type recent struct {
	czxid           int64 // of the root: a new root counts from 1 again
	floor, revision int64
	changes         []change
	bytes           int
	waiters         map[string]map[*Waiter]struct{} // by the directory of their spans
}

type change struct {
	revision int64
	key      string
}

// Waiter waits for one change of a span.
type Waiter struct {
	Woken chan struct{} // closed when the span may have changed

	of        *recent
	span      sdk.KeySpan
	unchanged int64 // once it is woken: the last revision before the change, or 0 if the table has lost track
}

// directory returns a key up to and including its last slash.
func directory(key string) string { return key[:strings.LastIndexByte(key, '/')+1] }

// Track makes the table record the changes of a root from now on, if the root exists.
func (t *Table) Track(nodes *tree.Tree, root sdk.KeyRoot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	view := tree.Keys(nodes, root)
	if view == nil || t.roots[root] != nil {
		return
	}
	if t.roots == nil {
		t.roots = map[sdk.KeyRoot]*recent{}
	}
	now := view.Status()
	t.roots[sdk.KeyRoot(strings.Clone(string(root)))] = &recent{
		czxid: now.Stat.Czxid, floor: now.Revision, revision: now.Revision, waiters: map[string]map[*Waiter]struct{}{},
	}
}

// Wait returns a waiter, which the caller must pass to Stop. It returns nil if a visible key of the span has changed after
// a revision, or if the table cannot tell.
func (t *Table) Wait(root sdk.KeyRoot, span sdk.KeySpan, after int64, visible func(key string) bool) *Waiter {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.roots[root]
	if r == nil || after < r.floor || after > r.revision {
		return nil
	}
	first := sort.Search(len(r.changes), func(i int) bool { return r.changes[i].revision > after })
	if slices.ContainsFunc(r.changes[first:], func(c change) bool { return span.Has(c.key) && visible(c.key) }) {
		return nil
	}
	w, dir := &Waiter{Woken: make(chan struct{}), of: r, span: span}, directory(span.Prefix())
	if r.waiters[dir] == nil {
		r.waiters[dir] = map[*Waiter]struct{}{}
	}
	r.waiters[dir][w] = struct{}{}
	return w
}

// Stop removes a waiter. It returns the revision up to which the span has not changed, or 0 if the table cannot tell.
func (t *Table) Stop(w *Waiter) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	select {
	case <-w.Woken:
	default:
		w.wake(w.of.revision)
	}
	return w.unchanged
}

func (w *Waiter) wake(unchanged int64) {
	dir := directory(w.span.Prefix())
	delete(w.of.waiters[dir], w)
	if len(w.of.waiters[dir]) == 0 {
		delete(w.of.waiters, dir)
	}
	w.unchanged = unchanged
	close(w.Woken)
}

// Record adds the changes of a transaction.
func (t *Table) Record(effects []tree.Effect) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.roots) == 0 || tree.Condensed(effects) { // a large delete leaves a gap in the revisions, which wakes all waiters
		return
	}
	for root, r := range t.roots {
		for i := range effects {
			e := &effects[i]
			if e.Counted == nil || e.Path == string(root) || !sdk.Below(e.Path, string(root)) {
				continue
			}
			if e.Counted.Revision > r.revision+1 {
				t.forget(root)
				break
			}
			r.revision = max(r.revision, e.Counted.Revision)
			if key, ok := root.Key(e.Path); ok && e.Counted.Before.Writes+e.Counted.After.Writes > 0 {
				r.add(strings.Clone(key))
			}
		}
	}
}

func (r *recent) add(key string) {
	r.changes, r.bytes = append(r.changes, change{r.revision, key}), r.bytes+changeBytes+len(key)
	for r.bytes > maxBytes {
		r.floor, r.bytes = r.changes[0].revision, r.bytes-changeBytes-len(r.changes[0].key)
		r.changes[0] = change{}
		r.changes = r.changes[1:]
	}
	for dir := directory(key); ; dir = directory(dir[:len(dir)-1]) {
		for w := range r.waiters[dir] {
			if w.span.Has(key) {
				w.wake(r.revision - 1)
			}
		}
		if dir == "" {
			return
		}
	}
}

// AfterBatch forgets the roots that are gone, or that have changed without Record, for example by a snapshot.
func (t *Table) AfterBatch(nodes *tree.Tree) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for root, r := range t.roots {
		view := tree.Keys(nodes, root)
		if view == nil || view.Revision() != r.revision || view.Status().Stat.Czxid != r.czxid {
			t.forget(root)
		}
	}
}

func (t *Table) forget(root sdk.KeyRoot) {
	for _, waiters := range t.roots[root].waiters {
		for w := range waiters {
			w.wake(0)
		}
	}
	delete(t.roots, root)
}
