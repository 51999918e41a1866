package core

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/grove-coordination/grove/core/internal/frontends"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/gate"
	"github.com/grove-coordination/grove/core/internal/resume"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/core/watch"
	"github.com/grove-coordination/grove/sdk"
)

// connections holds the sessions that this server serves, and their watches. They change together with the replicated
// state.
//
// The write lock of the state guards all fields. Holders of the read lock also need mu, which is taken after the lock of a
// session. Methods that say "the caller holds the state" mean the write lock, unless they take mu.
type connections struct {
	state      *fsm.State
	stateLock  *sync.RWMutex
	resume     *resume.Service
	plugins    *frontends.Names
	maxWatches int // of one session

	mu      sync.Mutex
	served  map[int64]*session.Served    // by session
	readers map[*session.Served]struct{} // sessions that only read, which no other node knows
	byID    map[watch.ID]connection      // both kinds
	lastID  watch.ID
	watch   *watch.Table
	owners  map[int64][]sdk.Identity // whose the sessions are that this node has served last, and whose connection has ended
}

// connection is a served session with its gate.
type connection struct {
	*session.Served
	gate     *gate.Session
	extended bool // see extendedWatches
}

func newConnections(s *store.Store, maxWatches int) *connections {
	c := &connections{maxWatches: maxWatches, readers: make(map[*session.Served]struct{})}
	c.state, c.stateLock = s.Shared()
	c.reset(nil)
	return c
}

// reset ends all connections, and forgets their watches. The caller holds the state.
func (c *connections) reset(why error) {
	for _, served := range c.served {
		served.End(why)
	}
	c.endReaders(why)
	for _, old := range c.byID {
		old.gate.Watches(0)
	}
	c.served, c.byID = make(map[int64]*session.Served), make(map[watch.ID]connection)
	c.watch, c.owners = watch.New(), make(map[int64][]sdk.Identity)
}

// view calls read with the read lock of the state and mu held.
func (c *connections) view(read func()) {
	c.stateLock.RLock()
	defer c.stateLock.RUnlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	read()
}

// add registers the connection that connect makes for a new id. The caller holds the state.
func (c *connections) add(gated *gate.Session, connect func(id uint64) *session.Served) *session.Served {
	c.lastID++
	s := connect(uint64(c.lastID))
	c.byID[c.lastID] = connection{Served: s, gate: gated}
	if info := s.Info(); info.ReadOnly {
		c.readers[s] = struct{}{}
	} else {
		c.served[info.ID] = s
	}
	return s
}

// supersede ends the earlier connection of a session that was resumed. The caller holds the state.
func (c *connections) supersede(id int64) {
	delete(c.owners, id)
	if old := c.served[id]; old != nil {
		old.End(fmt.Errorf("%w: its client has resumed it on another connection", sdk.ErrSessionClosed))
		delete(c.served, id)
		c.resume.Superseded(old)
	}
}

// writer returns the connection that waits for the outcome of a write, or nil. The caller holds the state.
func (c *connections) writer(t *txn.Txn) *session.Served {
	if served := c.served[t.Session]; served != nil && served.Epoch() == t.Epoch {
		return served
	}
	return nil
}

// client returns the client of a session. It reports false if another server has served the session last, or if this one
// has restarted since. The caller holds the state.
func (c *connections) client(id int64) (who []sdk.Identity, known bool) {
	if served := c.served[id]; served != nil {
		return served.Identities(), true
	}
	who, known = c.owners[id]
	return who, known
}

// sessionsOf returns the sessions whose clients match, of those that this server has served last. The caller holds the
// state.
func (c *connections) sessionsOf(match func(id int64, who []sdk.Identity) bool) (ids []int64) {
	for _, id := range slices.Concat(slices.Collect(maps.Keys(c.served)), slices.Collect(maps.Keys(c.owners))) {
		if who, _ := c.client(id); match(id, who) {
			ids = append(ids, id)
		}
	}
	return ids
}

// takeOwner returns the client of a session that ends, or nil if this server does not know it. The caller holds the state.
func (c *connections) takeOwner(id int64) []sdk.Identity {
	who, _ := c.client(id)
	delete(c.owners, id)
	return who
}

// leave forgets a connection that has ended, and records how far its client has read. The caller holds the state as a
// reader.
func (c *connections) leave(s *session.Served) {
	upTo, all := s.ReadUpTo() // takes the lock of the session, which comes before mu
	who := s.Identities()     // likewise
	c.mu.Lock()
	defer c.mu.Unlock()
	info, id := s.Info(), watch.ID(s.Watch())
	lives := !info.ReadOnly && c.state.Sessions.Get(info.ID) != nil
	if upTo != 0 && lives && c.byID[id].Served == s { // after a reset the state has changes of which the connection got no events
		persistent, recursive := c.watch.Stays(id)
		c.resume.Record(info.ID, resume.Progress{Zxid: upTo, Persistent: persistent, Recursive: recursive, Complete: all})
	}
	c.resume.Disconnected(s)
	delete(c.readers, s)
	if info.ReadOnly && c.state.Sessions.Get(info.ID) == nil { // no record will end this session
		c.plugins.Set(info.ID, "", "")
	}
	if c.served[info.ID] == s {
		delete(c.served, info.ID)
		if lives {
			c.owners[info.ID] = firstIdentities(who)
		}
	}
	c.dropWatches(id)
}

// firstIdentities returns the identities that fit into 2 KiB. A client can leave many sessions behind, and no budget
// counts them.
func firstIdentities(who []sdk.Identity) []sdk.Identity {
	bytes := 0
	for i, identity := range who {
		if bytes += len(identity.ID); bytes > 2<<10 {
			return slices.Clone(who[:i])
		}
	}
	return who
}

// with calls use with the connection of a session, or with nil. use must not take the lock of the session.
func (c *connections) with(id int64, use func(*session.Served)) { c.view(func() { use(c.served[id]) }) }

// find returns the connection of a session, or nil.
func (c *connections) find(id int64) (found *session.Served) {
	c.with(id, func(s *session.Served) { found = s })
	return found
}

// serves reports whether a session is connected to this server.
func (c *connections) serves(id int64) bool { return c.find(id) != nil }

// end ends the connection of a session, if there is one.
func (c *connections) end(id int64, why error) {
	if s := c.find(id); s != nil {
		s.End(why)
	}
}

// list returns all connections but the read-only ones.
func (c *connections) list() (all []*session.Served) {
	c.view(func() { all = slices.Collect(maps.Values(c.served)) })
	return all
}

// endReaders ends the sessions that only read. The caller holds the state.
func (c *connections) endReaders(why error) {
	for reader := range c.readers {
		reader.End(why)
	}
}
