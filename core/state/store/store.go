// Package store shares the replicated state of a running server between its goroutines. It wraps an fsm.Machine with a
// lock, with the running clock for times to live, and with snapshots that are written while entries are applied.
//
// Apply holds the write lock for a batch of entries. Sessions and services read under the read lock.
package store

import (
	"sync"
	"sync/atomic"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/session/sessiontable"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
)

// Store guards one fsm.Machine. Its methods take the lock themselves, unless they say that the caller holds it.
type Store struct {
	// Leads reports, without a lock, whether this server leads. The owner may replace it before the first Update.
	Leads func() bool

	mu      sync.RWMutex // guards machine
	machine *fsm.Machine

	writes atomic.Int64 // the clients' writes that were applied since the server started
	clock  atomic.Pointer[steadyClock]
}

// New returns a store with the state of a new cluster.
func New(feedLimits feed.Limits) *Store {
	return &Store{machine: fsm.New(feedLimits), Leads: func() bool { return true }}
}

// View calls read with the read lock held.
func (s *Store) View(read func(*fsm.State)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	read(&s.machine.State)
}

// Update calls change with the write lock held, and then corrects the steady clock.
func (s *Store) Update(change func(*fsm.Machine)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.machine.Steady
	change(s.machine)
	s.correctClock(s.machine.Steady > before)
}

// Get returns what read returns, which runs with the read lock held.
func Get[T any](s *Store, read func(*fsm.State) T) T {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return read(&s.machine.State)
}

// Shared returns the state and its lock, for the code that serves reads and cannot use View. The pointers never change.
func (s *Store) Shared() (*fsm.State, *sync.RWMutex) { return &s.machine.State, &s.mu }

// CountWrite counts an applied write. Snapshots hurry when many writes overtake them.
func (s *Store) CountWrite() { s.writes.Add(1) }

// Writes returns how many writes were counted. It takes no lock.
func (s *Store) Writes() int64 { return s.writes.Load() }

// Zxid returns the zxid of the last transaction.
func (s *Store) Zxid() int64 { return Get(s, func(state *fsm.State) int64 { return state.Zxid }) }

// Level returns the feature level of the cluster.
func (s *Store) Level() feature.Level {
	return Get(s, func(state *fsm.State) feature.Level { return state.Level })
}

// Members returns the members of the cluster.
func (s *Store) Members() []sdk.Member {
	return Get(s, func(state *fsm.State) []sdk.Member { return state.Roster.Members() })
}

// OtherMembers returns the ids of all members but one.
func (s *Store) OtherMembers(self string) (ids []string) {
	for _, m := range s.Members() {
		if m.ID != self {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// Migration returns the state of the migration.
func (s *Store) Migration() fsm.Migration {
	return Get(s, func(state *fsm.State) fsm.Migration { return state.Migration })
}

// Session returns a copy of a session's registration, and whether the session exists.
func (s *Store) Session(id int64) (registration sessiontable.Registration, exists bool) {
	s.View(func(state *fsm.State) {
		if r := state.Sessions.Get(id); r != nil {
			registration, exists = *r, true
		}
	})
	return registration, exists
}
