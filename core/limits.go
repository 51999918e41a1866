package core

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/admit/compound"
	"github.com/grove-coordination/grove/core/limits/capacity"
	"github.com/grove-coordination/grove/core/limits/gate"
	"github.com/grove-coordination/grove/core/limits/scheduler"
	"github.com/grove-coordination/grove/core/limits/storage"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// unlimitedClientMemory is the budget for the clients of a node that has no memory limit, in bytes.
const unlimitedClientMemory = 2 << 30

// Admit implements sdk.Host.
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
		Starting:       func() error { return n.refusal(needAccounts) },
		Shortage:       n.shortage.reason, Sync: n.Sync, Audit: n.sessions.audit.refusal, Logger: n.logger,
	})
	n.memory.clients = n.gate.Budget()
}

// MemoryBudget says for how much data a node has memory. All sizes are bytes. The zero value means that it has no limit.
type MemoryBudget struct {
	Limit    int64 // of the node's memory
	Capacity int64 // of data, for which the node has room now
	Steady   int64 // the same, while nothing else takes more memory than was planned
	Spare    int64 // by which all memory in use may still grow; 0: unknown
}

// MemoryUse compares the data of a node with the memory of the cluster. All sizes are bytes.
type MemoryUse struct {
	Data     int64 // that the tree takes
	Capacity int64 // the smaller of this node and of the majority with the most; 0: none has a limit
	Full     bool  // the node refuses writes that add data
}

// MemoryUse returns how much memory the data takes, and may take.
func (n *Node) MemoryUse() MemoryUse {
	s := n.memory.gate.State()
	if own := n.memory.own.Load().Now; own > 0 && (s.Capacity == 0 || own < s.Capacity) {
		s.Capacity = own
	}
	return MemoryUse{Data: s.Data, Capacity: s.Capacity, Full: s.Level == capacity.Full}
}

// reclaimTogether is the number of deleted nodes that are freed while the state is held once.
const reclaimTogether = 1024

// memoryGuard keeps the data of a node within the memory of the cluster. See "Memory limit" in core/DESIGN.md.
type memoryGuard struct {
	cfg    *Config
	store  *store.Store
	logger *slog.Logger

	clients *budget.Budget // which it fits beside the data

	gate   capacity.Gate
	window capacity.Window
	own    atomic.Pointer[capacity.Report] // never nil once the guard is prepared
	spare  atomic.Int64                    // see MemoryBudget
	imaged atomic.Int64                    // see tree.ImageBytes

	// The goroutine of watch owns these.
	logged capacity.Level
	fitted int64 // the spare memory at the last fitLasting
}

// newMemoryGuard prepares the guard before the node loads its data.
func newMemoryGuard(cfg *Config, s *store.Store, logger *slog.Logger) *memoryGuard {
	g := &memoryGuard{cfg: cfg, store: s, logger: logger}
	g.gate.Self = cfg.ID
	g.readBudget()
	g.gate.SetCondition(cfg.ID, capacity.Condition{Report: *g.own.Load(), Troubled: true})
	g.window.Fit(g.gate.SmallestLimit())
	return g
}

// readBudget asks the node's owner for the budget.
func (g *memoryGuard) readBudget() {
	var b MemoryBudget
	if g.cfg.Memory != nil {
		b = g.cfg.Memory(g.gate.Data())
	}
	g.spare.Store(b.Spare)
	g.own.Store(&capacity.Report{Limit: b.Limit, Now: g.keepReserve(b), Steady: b.Steady})
}

// keepReserve returns the capacity of a budget. In a cluster with a reserve, a shortage lowers it only until the data
// reaches the reserve. One team's requests could otherwise stop the writes of all.
func (g *memoryGuard) keepReserve(b MemoryBudget) int64 {
	before := g.own.Load()
	if before == nil || b.Capacity >= before.Now || store.Get(g.store, func(s *fsm.State) bool { return s.Storage().Reserve.Capacity == 0 }) {
		return b.Capacity
	}
	return max(b.Capacity, min(before.Now, b.Steady, storage.WithReserve(g.gate.Data())))
}

// watch reads the budget, frees what was deleted during a snapshot, and logs a change of the level.
func (g *memoryGuard) watch(ctx context.Context) {
	reclaimable := g.cfg.Memory != nil && store.Get(g.store, func(s *fsm.State) bool {
		g.imaged.Store(tree.ImageBytes(s.Tree))
		return s.Tree.Reclaimable()
	})
	for reclaimable && ctx.Err() == nil {
		g.store.Update(func(m *fsm.Machine) {
			m.Tree.Reclaim(reclaimTogether)
			reclaimable = m.Tree.Reclaimable()
			g.gate.SetData(m.Tree.Footprint())
		})
	}
	if g.cfg.PlanStreams != nil {
		g.cfg.PlanStreams(store.Get(g.store, func(s *fsm.State) int { return plannedStreams(g.cfg, s) }))
	}
	g.readBudget()
	g.window.Fit(g.gate.SmallestLimit())
	g.fitLasting()
	if g.cfg.ClientMemory == 0 {
		g.clients.LimitLarge(g.largeRoom())
	}
	g.window.Expire(time.Now())
	g.logLevel(g.gate.State())
}

// largeRoom returns the bytes for large requests and replies. The rest of the free memory is for their copies and garbage.
func (g *memoryGuard) largeRoom() int64 {
	return min(int64(g.maxRead()), cmp.Or(g.spare.Load(), math.MaxInt64)) / 3
}

// fitLasting tells the budget of each new measurement. The watches of large users leave an eighth of the memory limit spare.
func (g *memoryGuard) fitLasting() {
	spare, own := g.spare.Load(), g.own.Load()
	if spare == g.fitted {
		return
	}
	g.fitted = spare
	g.clients.LimitLasting(spare - own.Limit/8)
}

// ownState compares so many bytes of data with the capacity of this node alone.
func (g *memoryGuard) ownState(data int64) capacity.State {
	own := g.own.Load()
	return capacity.State{Data: data, Member: g.cfg.ID, Capacity: own.Now, Limit: own.Limit}
}

// treeLimit returns the size from which the node gives up loading a snapshot. It is generous, because the load counts the
// memory less exactly than the tree does.
func (g *memoryGuard) treeLimit() fsm.TreeLimit {
	limit := fsm.TreeLimit{Exceeded: replica.ErrNoMemory}
	if pause := g.gate.Pause(); !pause.Memory { // otherwise the node knows that the data does not fit
		limit.Bytes = min(pause.StopAt, math.MaxInt64/2)/4*5 + 1<<20
	}
	return limit
}

func (g *memoryGuard) logLevel(s capacity.State) {
	if s.Level == g.logged {
		return
	}
	level, message := slog.LevelInfo, "enough memory again"
	switch {
	case s.Level == capacity.Full:
		level, message = slog.LevelError, "little memory: "+sdk.OnlyDeletes
	case s.Level == capacity.Low && g.logged == capacity.Full:
		level, message = slog.LevelWarn, "the cluster accepts writes again, but has little memory left"
	case s.Level == capacity.Low:
		level, message = slog.LevelWarn, "little memory: when the data reaches the capacity, the cluster accepts only deletes"
	}
	g.logged = s.Level
	g.logger.Log(context.Background(), level, message, "data", s.Data, "capacity", s.Capacity, "member", s.Member, "limit", s.Limit)
}

// applied takes note of a batch that the node has applied to its tree. The caller holds the state.
func (g *memoryGuard) applied(batch []replica.Entry, to *tree.Tree) {
	g.imaged.Store(tree.ImageBytes(to))
	if g.gate.SetData(to.Footprint()); g.gate.Full() {
		g.window.Dismiss()
	}
	for i := range batch {
		g.window.Leave(batch[i].Records...)
	}
}

// beforeReply opens the gate if a write has made room, and closes it if a write has used the room up, because the client
// may write again before the batch is applied. The caller holds the state.
func (g *memoryGuard) beforeReply(to *tree.Tree) {
	if size := to.Footprint(); g.gate.MayChange(size) {
		g.gate.SetData(size)
	}
}

// refusal returns why the node refuses writes that add data, or "" if it has memory for them.
func (g *memoryGuard) refusal() string {
	if !g.gate.Full() {
		return ""
	}
	if s := g.gate.State(); s.Level == capacity.Full {
		return s.Warning()
	}
	return ""
}

// reserver tells the replicated state, on the leader, where the memory for data ends. See package storage.
type reserver struct {
	choreBase
	gate *capacity.Gate
}

// update proposes a Reserve record if the last one is out of date.
func (r *reserver) update() {
	term := r.leadership.OwnTerm()
	if term == 0 {
		return
	}
	record, memory, outdated := txn.Txn{Kind: txn.Reserve}, r.gate.State().Capacity, false
	r.store.View(func(s *fsm.State) {
		meter := s.Storage()
		record.Capacity, record.Ceiling = meter.Measure(memory)
		outdated = record.Capacity != meter.Reserve.Capacity || record.Ceiling != meter.Reserve.Full
	})
	if outdated {
		_ = r.proposer.TryInTerm(term, record) // if it is lost, the next call tries again
	}
}

// storageUses returns what each space has in the tree, and what lies outside spaces.
func storageUses(n *Node) (uses []usage.Use) {
	stored := func(m storage.Meter, space, owner string) usage.Use {
		return usage.Use{Resource: usage.StoredBytes, Space: space, Amount: m.Stored(owner), Limit: m.Limit(owner)}
	}
	n.store.View(func(s *fsm.State) {
		meter := s.Storage()
		for _, space := range s.Accounts.Spaces() {
			nodes, bytes := tree.Use(s.Tree, space.Path)
			uses = append(uses, stored(meter, space.Name, space.Path),
				usage.Use{Resource: usage.Nodes, Space: space.Name, Amount: nodes, Limit: space.MaxNodes},
				usage.Use{Resource: usage.NodeBytes, Space: space.Name, Amount: bytes, Limit: space.MaxBytes})
			kept := history.BytesOf(meter.History, space.Path)
			uses = append(uses, usage.Use{Resource: usage.HistoryBytes, Space: space.Name, Amount: kept, Limit: space.MaxBytes})
		}
		if meter.Reserve.Capacity > 0 {
			uses = append(uses, stored(meter, "", storage.Outside))
		}
	})
	return uses
}
