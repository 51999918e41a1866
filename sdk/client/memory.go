package client

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// memory is what a client knows from one connection to the next: how far it has seen, and what it watches.
type memory struct {
	zxid       atomic.Int64 // of the latest reply
	watches    watchTable
	continuity continuity

	needed chan struct{} // closed when the program has asked how long the session is certain to live
	need   func()        // closes needed, once

	mu        sync.Mutex // guards what follows
	confirmed time.Time  // when the latest request was sent to which the server has replied
	timeout   time.Duration
	completed time.Time // like confirmed, of connections on which all watches are set again
}

func newMemory() *memory {
	needed := make(chan struct{})
	return &memory{needed: needed, need: sync.OnceFunc(func() { close(needed) })}
}

// saw notes the zxid of a reply. Events do not count: one that is still on its way must not be thought seen.
func (m *memory) saw(zxid int64) {
	if zxid > m.zxid.Load() {
		m.zxid.Store(zxid)
	}
}

// confirm notes that the server has received a request that was sent at a time, and so has renewed the session then or
// later.
func (m *memory) confirm(sent time.Time, timeout time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if sent.After(m.confirmed) {
		m.confirmed, m.timeout = sent, timeout
	}
}

// complete notes that all events of lasting watches have arrived that the server knew at a time.
func (m *memory) complete(sent time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if sent.After(m.completed) {
		m.completed = sent
	}
}

// takeEvent passes an event of the server to the watches. restoring says that the connection has not set them all yet.
func (m *memory) takeEvent(e sdk.Event, restoring bool) {
	e, counts := m.continuity.translate(e)
	if counts {
		m.watches.fire(e, m.eventsUpTo())
	}
	if !restoring {
		m.continuity.advance(e.Zxid - 1) // its own transaction may have more events
	}
}

// restored tells the lasting watches that a new connection has set them all at a zxid.
func (m *memory) restored(zxid int64) {
	if m.continuity.endRestore(zxid) {
		m.watches.fire(allLost(), m.eventsUpTo())
	}
	m.watches.reconnected(zxid, m.eventsUpTo())
}

func (m *memory) session() (confirmed time.Time, timeout time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.confirmed, m.timeout
}

func (m *memory) eventsUpTo() time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.completed
}
