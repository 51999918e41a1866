package core

import (
	"cmp"

	"github.com/grove-coordination/grove/core/internal/compound"
	"github.com/grove-coordination/grove/core/internal/gate"
	"github.com/grove-coordination/grove/core/internal/scheduler"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

// unlimitedClientMemory is the budget for the clients of a node that has no memory limit, in bytes.
const unlimitedClientMemory = 2 << 30

var _ sdk.Gate = (*Node)(nil)

// Admit implements sdk.Gate.
func (n *Node) Admit(frontend, address string, disconnect func(why error)) sdk.Client {
	return n.gate.Admit(frontend, address, disconnect)
}

// ClientBudget returns the memory for the clients of all frontends in this process. The node runs it.
func (n *Node) ClientBudget() *budget.Budget { return n.gate.Budget() }

// GateStats has the latencies of each frontend, the limits that its clients have met, and the memory that clients hold.
type GateStats = gate.Stats

// GateStats returns what the gate has counted since the node was opened.
func (n *Node) GateStats() GateStats { return n.gate.Stats() }

// SpaceStats has the nodes, the quota and the writes of one space.
type SpaceStats = gate.SpaceStats

// SpaceStats returns the use of all spaces, in the order of their names.
func (n *Node) SpaceStats() []SpaceStats { return store.Get(n.store, n.spaceUse.Stats) }

// wireScheduler makes the parts that divide the write path.
func (n *Node) wireScheduler() {
	n.scheduler = scheduler.New(n.cfg.ID, n.cfg.SharedWriteRate, n.log, func() []string { return n.store.OtherMembers(n.cfg.ID) })
	n.spaceUse = gate.NewSpaceUse(n.scheduler)
}

// newConnected returns the count of each user's sessions at a node. It has a limit if those in the cluster have one.
func newConnected(n *Node) *gate.Connected {
	memory := func() (limit, spare int64) { return n.memory.own.Load().Limit, n.memory.spare.Load() }
	if n.cfg.MaxUserSessions == 0 {
		return gate.NewConnected(0, memory)
	}
	return gate.NewConnected(cmp.Or(n.cfg.ClientMemory, n.memory.own.Load().Limit/4, unlimitedClientMemory), memory)
}

// wireGate makes the gate, which every request passes.
func (n *Node) wireGate(claims gate.Claims) {
	cfg := &n.cfg
	n.gate = gate.New(gate.Config{
		MaxWrite: cfg.MaxData, MaxWriteOf: cfg.MaxDataOf, MaxWriteRate: cfg.MaxWriteRate,
		Budget:    budget.New(cmp.Or(cfg.ClientMemory, n.memory.own.Load().Limit/4, unlimitedClientMemory)),
		Scheduler: n.scheduler, Use: n.spaceUse,
		Store: n.store, Validators: n.door, Operators: n.control, Backpressure: n.backpressure, Contention: n.sessions.contention,
		Logins: n.logins.checker, IsSuper: cfg.isSuper, HasSuper: func() bool { return cfg.hasSuper() || n.AccountCounts().Admins > 0 },
		Listed:         cfg.ListedFor,
		Connected:      newConnected(n),
		Capacity:       func() int64 { return n.MemoryUse().Capacity },
		Claims:         claims,
		SmallestMemory: n.memory.gate.SmallestLimit,
		LargeDeletes:   compound.NewLarge(n.cfg.Feed),
		Revocations:    n.logins.revocations,
		Stale:          func() error { return n.refusal(needRecentData) },
		Shortage:       n.shortage.reason, Sync: n.Sync, Audit: n.sessions.audit.refusal, Logger: n.logger,
	})
	n.memory.clients = n.gate.Budget()
}
