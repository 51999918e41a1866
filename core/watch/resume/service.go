// Package resume finds the events that a client's persistent and recursive watches missed while it was disconnected, so that
// the client gets each event once. ZooKeeper loses these events.
//
// The events are in the feed, as far back as that reaches. But a client remembers only the zxid of its last reply, and not
// of its last event. So when a connection ends, the server records the client's read position: up to which zxid it has read
// the events. When the client returns, its new server asks all members for that position, and searches the feed from there,
// with the matching rules of core/watch.
//
// Grove's own client names its position itself, and is told which events the replay may lack; see package watchext.
package resume

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/watch"
)

// closeTimeout limits how long a returning client waits until its earlier connection has ended.
const closeTimeout = time.Second

// Config connects a Service to its server.
type Config struct {
	ID    string // of the server
	Peers question.Transport
	Store *store.Store

	// WithConnection calls use with a session's connection to this server, or with nil. The connection cannot end during
	// the call.
	WithConnection func(id int64, use func(*session.Served))
}

// Service keeps the read positions of the clients that have left one server. Many goroutines may use it at once.
type Service struct {
	cfg Config
	ctx context.Context // ends when the server stops; questions serve many clients, so none of them may end one

	rightsChanged int64 // the zxid of the last change of roles or spaces; the lock of the state guards it

	mu      sync.Mutex // guards the fields below; no other lock is taken under it
	records map[int64]record
	closing map[int64]closing
	askers  map[string]*asker // by member
}

// record holds what this server knows about the events that a session's client has read.
type record struct {
	local    watch.Told // for each watch, on connections to this server
	position position   // for all watches together, on any server
	askedFor watch.ID   // the connection for which this server last asked the other members
	updated  time.Time
}

// position says that a client has read all events of a set of watches up to a zxid. The zero value says nothing.
type position struct {
	zxid    int64
	watches uint64 // the watch.Sum of the set; 0 if unknown
}

// later returns the position with the higher zxid.
func (p position) later(other position) position {
	if other.zxid > p.zxid {
		return other
	}
	return p
}

// closing is a connection that has not ended yet, although its client has moved on.
type closing struct {
	connection *session.Served
	closed     chan struct{} // closed by Disconnected
}

// New returns a service for a server that runs until ctx ends.
func New(ctx context.Context, cfg Config) *Service {
	return &Service{cfg: cfg, ctx: ctx, records: make(map[int64]record), closing: make(map[int64]closing), askers: make(map[string]*asker)}
}

// Superseded tells the service that a client has resumed its session elsewhere, and that the old connection will end soon.
func (s *Service) Superseded(old *session.Served) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if id := old.Info().ID; s.closing[id].connection != old {
		s.closing[id] = closing{old, make(chan struct{})}
	}
}

// Progress describes how far a client had read when its connection ended.
type Progress struct {
	Zxid                  int64    // it has read all events up to this transaction
	Persistent, Recursive []string // the watches of the connection
	Complete              bool     // these are known to be all watches of the client
}

// Record stores the progress of a session's client. Call it before Disconnected.
func (s *Service) Record(id int64, p Progress) {
	s.update(id, func(r *record) {
		r.local = r.local.With(p.Persistent, p.Recursive, p.Zxid)
		// The watches are also complete if they are the same as on the connection before.
		if sum := watch.Sum(p.Persistent, p.Recursive); p.Complete || sum != 0 && sum == r.position.watches {
			r.position = r.position.later(position{p.Zxid, sum})
		}
	})
}

// Disconnected tells the service that a connection has ended.
func (s *Service) Disconnected(connection *session.Served) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := connection.Info().ID
	if c := s.closing[id]; c.connection == connection {
		close(c.closed)
		delete(s.closing, id)
	}
}

// Prune forgets the clients that have had enough time to return, and the sessions that have ended.
func (s *Service) Prune(now time.Time) {
	s.cfg.Store.View(func(state *fsm.State) {
		s.mu.Lock()
		defer s.mu.Unlock()
		maps.DeleteFunc(s.records, func(id int64, r record) bool {
			registration := state.Sessions.Get(id)
			return registration == nil || now.Sub(r.updated) > 2*registration.After()
		})
	})
}

// RightsChanged notes that roles or spaces have changed at a zxid. The caller holds the write lock of the state.
func (s *Service) RightsChanged(zxid int64) { s.rightsChanged = zxid }

// Reset forgets all positions, because the server has replaced its state.
func (s *Service) Reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.records)
}

// update changes the record of a session, and returns the result.
func (s *Service) update(id int64, change func(*record)) record {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.records[id]
	change(&r)
	r.updated = time.Now()
	s.records[id] = r
	return r
}

// lookUp returns what a returning client has read on its earlier connections, to this server or another.
func (s *Service) lookUp(ctx context.Context, connection *session.Served) record {
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	info, watcher := connection.Info(), watch.ID(connection.Watch())
	known := s.awaitRecord(ctx, info.ID, connection)
	if known.askedFor == watcher || info.ReadOnly { // a client sets many watches in several requests
		return known
	}
	elsewhere := s.askMembers(ctx, info.ID)
	sorted := known.local.Sorted() // takes long, so it runs without the lock
	return s.update(info.ID, func(r *record) {
		if r.local == known.local {
			r.local = sorted
		}
		r.position, r.askedFor = r.position.later(elsewhere), watcher
	})
}

// awaitRecord waits until a session has no connection to this server but current, which is nil if the client is at another
// server. It returns the record as it is then.
func (s *Service) awaitRecord(ctx context.Context, id int64, current *session.Served) record {
	var closed <-chan struct{}
	s.cfg.WithConnection(id, func(connection *session.Served) {
		s.mu.Lock()
		defer s.mu.Unlock()
		switch c := s.closing[id]; {
		case c.connection != nil && c.connection != current:
			closed = c.closed
		case current == nil && connection != nil: // this server has not applied yet that the client has moved
			s.closing[id] = closing{connection, make(chan struct{})}
			closed = s.closing[id].closed
		}
	})
	if closed != nil {
		select {
		case <-closed:
		case <-ctx.Done():
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.records[id]
}
