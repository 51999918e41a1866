// Package gate has the rules that hold for every request, whichever frontend it comes from. A frontend only translates.
package gate

import (
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/internal/backpressure"
	"github.com/grove-coordination/grove/core/internal/contention"
	"github.com/grove-coordination/grove/core/internal/control"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// Config connects a Gate to the other parts of its server.
type Config struct {
	Store        *store.Store
	Validators   *admit.Door
	Operators    *control.Controller
	Backpressure *backpressure.Service
	Contention   *contention.Queue

	// Shortage returns why the cluster has no room for more data, or "".
	Shortage func() string
	// Audit reports a refused write. Apply reports the other writes.
	Audit func(session int64, who []sdk.Identity, op *sdk.Op, refusal *sdk.Rejection)
}

// Gate is the gate of one server. Many goroutines may use it at once.
type Gate struct{ cfg Config }

// New returns a gate.
func New(cfg Config) *Gate { return &Gate{cfg: cfg} }

// Session is the gate for one connection of a session.
type Session struct {
	*Gate
	id       int64
	readOnly bool
}

// Open returns the gate for a connection of a session.
func (g *Gate) Open(info sdk.SessionInfo) *Session {
	return &Session{Gate: g, id: info.ID, readOnly: info.ReadOnly}
}
