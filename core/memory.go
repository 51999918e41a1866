package core

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/internal/capacity"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/question"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk"
)

// MemoryBudget says for how much data a node has memory. All sizes are bytes. The zero value means that it has no limit.
type MemoryBudget struct {
	Limit    int64 // of the node's memory
	Capacity int64 // of data, for which the node has room now
	Steady   int64 // the same, while nothing else takes more memory than was planned
}

// MemoryUse compares the data of a node with the memory of the cluster. All sizes are bytes.
type MemoryUse struct {
	Data     int64 // that the tree takes
	Capacity int64 // the smallest of this node and of all voters; 0: none has a limit
	Full     bool  // the node refuses writes that add data
}

// MemoryUse returns how much memory the data takes, and may take.
func (n *Node) MemoryUse() MemoryUse {
	s := n.memory.gate.State()
	return MemoryUse{Data: s.Data, Capacity: s.Capacity, Full: s.Level == capacity.Full}
}

const (
	memoryTick      = 250 * time.Millisecond
	exchangeEvery   = capacity.Fresh / 3 // with a member that answers
	exchangeRetry   = time.Second        // with one that does not
	reclaimTogether = 1024               // deleted nodes that are freed while the state is held once
)

// memoryGuard keeps the data of a node within the memory of the cluster. See "Memory limit" in core/DESIGN.md.
type memoryGuard struct {
	cfg    *Config
	peers  question.Transport
	store  *store.Store
	logger *slog.Logger

	gate   capacity.Gate
	window capacity.Window
	own    atomic.Pointer[capacity.Report] // never nil
	older  atomic.Bool                     // a member runs a release that knows no memory limits

	logged capacity.Level // the goroutine of watch owns it
}

// newMemoryGuard prepares the guard before the node loads its data.
func newMemoryGuard(cfg *Config, peers question.Transport, s *store.Store, logger *slog.Logger) *memoryGuard {
	g := &memoryGuard{cfg: cfg, peers: peers, store: s, logger: logger}
	g.gate.Self = cfg.ID
	g.own.Store(new(capacity.Report))
	g.readBudget()
	return g
}

// run watches the memory and, on a second goroutine, exchanges reports, until ctx ends. A node without Config.Memory only
// takes the reports that other members send.
func (g *memoryGuard) run(ctx context.Context) {
	if g.cfg.Memory == nil {
		return
	}
	var exchanging sync.WaitGroup
	exchanges := make(map[string]*exchange)
	exchanging.Go(func() { everyMemoryTick(ctx, func() { g.exchangeAll(ctx, exchanges) }) })
	everyMemoryTick(ctx, func() { g.watch(ctx) })
	exchanging.Wait()
}

func everyMemoryTick(ctx context.Context, do func()) {
	tick := time.NewTicker(memoryTick)
	defer tick.Stop()
	for {
		do()
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// readBudget asks the node's owner for the budget.
func (g *memoryGuard) readBudget() {
	cfg := g.cfg
	if cfg.Memory == nil {
		return
	}
	b := cfg.Memory(g.gate.State().Data)
	own := capacity.Report{Limit: b.Limit, Now: b.Capacity, Steady: b.Steady}
	g.own.Store(&own)
	g.gate.SetReport(cfg.ID, own, time.Now())
	g.window.Fit(g.gate.State().Limit)
}

// watch brings the gate up to date, frees what was deleted during a snapshot, and logs a change of the level.
func (g *memoryGuard) watch(ctx context.Context) {
	reclaimable := store.Get(g.store, func(s *fsm.State) bool { return s.Tree.Reclaimable() })
	for reclaimable && ctx.Err() == nil {
		g.store.Update(func(m *fsm.Machine) {
			m.Tree.Reclaim(reclaimTogether)
			reclaimable = m.Tree.Reclaimable()
			g.gate.SetData(m.Tree.Footprint())
		})
	}
	g.gate.SetMembers(g.store.Members(), time.Now())
	g.readBudget()
	g.window.Expire(time.Now())
	g.logLevel(g.gate.State())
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

// exchange is the last exchange of reports with one member.
type exchange struct {
	told  capacity.Report
	next  time.Time
	older bool // the member runs a release that does not know the question
}

// exchangeAll exchanges reports with each other member for which that is due, and waits for the answers.
func (g *memoryGuard) exchangeAll(ctx context.Context, exchanges map[string]*exchange) {
	own, others := *g.own.Load(), g.store.OtherMembers(g.cfg.ID)
	var asking sync.WaitGroup
	for _, member := range others {
		if exchanges[member] == nil {
			exchanges[member] = new(exchange)
		}
		if e := exchanges[member]; own.Differs(e.told) || !time.Now().Before(e.next) {
			asking.Go(func() { g.exchange(ctx, member, own, e) })
		}
	}
	asking.Wait()
	older := false
	for member, e := range exchanges {
		if !slices.Contains(others, member) {
			delete(exchanges, member)
		} else if e.older {
			older = true
		}
	}
	g.older.Store(older)
}

func (g *memoryGuard) exchange(ctx context.Context, member string, own capacity.Report, e *exchange) {
	answer, err := question.Ask(ctx, g.peers, member, question.Memory, append(own.Append(nil), g.cfg.ID...))
	if err != nil {
		*e = exchange{told: own, next: time.Now().Add(exchangeRetry)}
		return
	}
	report, _, known := capacity.Parse([]byte(answer))
	*e = exchange{told: own, next: time.Now().Add(exchangeEvery), older: !known}
	g.gate.SetReport(member, report, time.Now())
}

// answer answers question.Memory. The body has the capacity.Report of another member and its id, and the answer has the
// report of this node.
func (g *memoryGuard) answer(body []byte) string {
	if report, member, ok := capacity.Parse(body); ok && string(member) != g.cfg.ID {
		g.gate.SetReport(string(member), report, time.Now())
	}
	return string(g.own.Load().Append(nil))
}

// stopsOlder reports whether members of an earlier release must be told that a disk is full. That is the only way to make
// them refuse the writes of their clients.
func (g *memoryGuard) stopsOlder() bool { return g.older.Load() && g.gate.Full() }

// applied takes note of a batch that the node has applied to its tree. The caller holds the state.
func (g *memoryGuard) applied(batch []replica.Entry, to *tree.Tree) {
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
