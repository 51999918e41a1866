package coretest

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// diskWrite is a write that a process is about to begin.
type diskWrite struct {
	file    file
	entries []*raft.Log // for the log
	key     string      // for the file with the term
}

// traps lets a fault strike during one particular write. A random moment would seldom hit it.
type traps struct{ armed atomic.Pointer[trap] }

// trap holds the first write that matches.
type trap struct {
	matches  func(diskWrite) bool
	caught   chan *process // of capacity one
	released chan struct{}
}

// catch waits until a process begins a write that matches, and holds the write until the caller calls release. The process
// is nil if no such write began in time. Only one goroutine calls catch.
func (t *traps) catch(within time.Duration, matches func(diskWrite) bool) (p *process, release func()) {
	armed := &trap{matches: matches, caught: make(chan *process, 1), released: make(chan struct{})}
	t.armed.Store(armed)
	defer t.armed.Store(nil)
	select {
	case p = <-armed.caught:
		return p, func() { close(armed.released) }
	case <-time.After(within):
		close(armed.released)
		return nil, func() {}
	}
}

// pass returns when a process may begin a write, or is dead.
func (t *traps) pass(p *process, w diskWrite) {
	armed := t.armed.Load()
	if armed == nil || p.dead() || !armed.matches(w) || !t.armed.CompareAndSwap(armed, nil) {
		return
	}
	armed.caught <- p
	select {
	case <-armed.released:
	case <-p.disk.off:
	}
}
