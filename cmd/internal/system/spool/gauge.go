package spool

import (
	"errors"
	"io/fs"
	"sync"
	"time"
)

// Patience is how long a write may take before its log counts as blocked, and how long a server that stops waits for a log.
const Patience = 3 * time.Second

// State says how a log fares.
type State struct {
	Problem  string    `json:"problem,omitempty"` // why the log cannot be written now
	Dropped  uint64    `json:"dropped,omitempty"` // lines since the start
	LastDrop time.Time `json:"last_drop,omitzero"`
}

// Gauge follows the writes of one goroutine to a log. Its zero value is ready, and many goroutines may use it.
type Gauge struct {
	mu    sync.Mutex // guards all below
	state State
	began time.Time // of the write that is under way; zero: none is
}

// Begin notes that a write begins.
func (g *Gauge) Begin() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.began = time.Now()
}

// End notes the outcome of that write.
func (g *Gauge) End(err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.began, g.state.Problem = time.Time{}, ""
	if withPath, ok := errors.AsType[*fs.PathError](err); ok {
		err = withPath.Err // every client may see the state
	}
	if err != nil {
		g.state.Problem = err.Error()
	}
}

// Drop counts lines that the log will lack.
func (g *Gauge) Drop(lines uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.state.Dropped, g.state.LastDrop = g.state.Dropped+lines, time.Now().UTC()
}

// State returns the present state.
func (g *Gauge) State() State {
	g.mu.Lock()
	defer g.mu.Unlock()
	state := g.state
	if g.blocked() {
		state.Problem = "nobody reads it, or its disk hangs"
	}
	return state
}

// blocked reports whether a write has taken too long. The caller holds mu.
func (g *Gauge) blocked() bool { return !g.began.IsZero() && time.Since(g.began) >= Patience }

// Await reports whether the goroutine has ended. It waits for that as long as Patience, and not at all if the log is
// blocked.
func (g *Gauge) Await(ended <-chan struct{}) bool {
	g.mu.Lock()
	blocked := g.blocked()
	g.mu.Unlock()
	if blocked {
		return false
	}
	select {
	case <-ended:
		return true
	case <-time.After(Patience):
		return false
	}
}
