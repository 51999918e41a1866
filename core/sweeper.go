package core

import (
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

const (
	maxSweep    = 256    // nodes whose time has come that are proposed before the last of them is applied
	maxUnneeded = 10_000 // modules that one sweep removes; the rest waits for the next

	leasesPerRound = 200_000 // for each so many containers and TTL nodes, the rounds for the TTL nodes are soonSweep further apart
)

// sweeper deletes, on the leader, what is no longer needed. A round looks once through all containers and TTL nodes, a
// stretch at a time, so that nobody waits for it; where some had to go, the next stretch comes when they are applied, so
// that it never fills the log. A round that breaks off is taken up where it was by the next one.
type sweeper struct {
	choreBase
	interval time.Duration // Config.Sweep

	more signal                 // the chores may look through the next stretch
	last atomic.Pointer[string] // path of what was proposed last, until that is applied

	term   uint64  // in which the round is under way, 0 when none is; the chores'
	next   int     // where it goes on; the chores'
	waited *string // last, when sweep saw it for the last time; the chores'

	// The goroutine of the chores owns these too.
	containers    bool      // the round under way also deletes empty containers
	containersDue bool      // the next one does
	skipped       int       // calls of sweepSoon since it began a round
	leads         uint64    // the last term in which this server led
	since         time.Time // when it began to
}

// sweep begins, on the leader, a round that proposes the removal of containers and TTL nodes whose time has come, unless one
// is under way, and proposes that of modules that no rule names. What is not taken is found again by the next.
func (s *sweeper) sweep() {
	term := s.leadership.OwnTerm()
	if term == 0 || s.store.Migration().Follows() {
		return
	}
	s.containersDue = true
	underWay := term == s.term && s.moves()
	s.keepSteady(term)
	for _, t := range s.unneeded(s.now()) {
		if s.proposer.TryInTerm(term, t) != nil {
			return
		}
	}
	if !underWay { // otherwise the next round takes the containers
		s.beginRound(term)
	}
}

// keepSteady has the steady time written to the log when nothing else does that for long, so that a restart does not set the
// clock back by much. Only nodes with a time to live need it.
func (s *sweeper) keepSteady(term uint64) {
	due := store.Get(s.store, func(state *fsm.State) bool {
		return state.Tree.Leases() > timedByLeader(state) && s.store.SteadyNow()-state.Steady >= s.interval.Milliseconds()
	})
	if due {
		_ = s.proposer.TryInTerm(term, txn.Txn{Kind: txn.Continue}) // if it is lost, the next sweep tries again
	}
}

// sweepSoon begins a round for the nodes with a time to live, unless one is under way. In a large tree it skips some calls,
// so that the rounds take a bounded share of the processor.
func (s *sweeper) sweepSoon() {
	term := s.leadership.OwnTerm()
	if term == 0 {
		return
	}
	s.noteLead(term)
	var timed, all int
	s.store.View(func(state *fsm.State) {
		if !state.Migration.Follows() {
			timed, all = state.Tree.Timed()-timedByLeader(state), state.Tree.Leases()
		}
	})
	if s.skipped++; timed > 0 && s.term != term && s.skipped > all/leasesPerRound {
		s.skipped = 0
		s.beginRound(term)
	}
}

// timedByLeader returns the number of leases that the sweeper leaves to package leasetime.
func timedByLeader(state *fsm.State) int {
	stat, _ := state.Tree.Stat(sdk.LeasesRoot)
	return int(stat.NumChildren)
}

// noteLead records when the server first saw itself lead in a term.
func (s *sweeper) noteLead(term uint64) {
	if s.leads != term {
		s.leads, s.since = term, time.Now()
	}
}

// beginRound looks at the first stretch of a round.
func (s *sweeper) beginRound(term uint64) {
	s.noteLead(term)
	if s.next == 0 {
		s.containers, s.containersDue = s.containersDue, false
	}
	s.term = term
	s.last.Store(nil) // what an earlier leadership has proposed may be lost
	s.sweepOn(s.now())
}

// now is the steady time of now, or the wall clock's time if the state has no steady clock yet.
func (s *sweeper) now() int64 {
	if now := s.store.SteadyNow(); now > 0 {
		return now
	}
	return time.Now().UnixMilli()
}

// moves reports whether the round under way has come further since it was asked the last time. One that waits for what was
// lost, when a node loses its lead and has it back in the same term, does not.
func (s *sweeper) moves() bool {
	before := s.waited
	s.waited = s.last.Load()
	return s.waited == nil || s.waited != before
}

// sweepOn looks through the next stretch of the round under way, if there is one and all it has proposed is applied; now is
// a steady time.
func (s *sweeper) sweepOn(now int64) {
	if s.term != s.leadership.OwnTerm() {
		s.term = 0
	}
	if s.term == 0 || s.last.Load() != nil {
		return
	}
	var paths []string
	var next int
	due := tree.Sweeping{Now: now, Containers: s.containers, Led: time.Since(s.since).Milliseconds()}
	s.store.View(func(state *fsm.State) { paths, next = state.Tree.Due(due, s.next, maxSweep) })
	if !s.proposeSweeps(paths) {
		s.term = 0
		return
	}
	if s.next = next; next == 0 {
		s.term = 0
	} else if len(paths) == 0 {
		s.more.send()
	}
}

// proposeSweeps reports whether all of them were taken.
func (s *sweeper) proposeSweeps(paths []string) bool {
	if len(paths) > 0 {
		s.last.Store(&paths[len(paths)-1])
	}
	for _, path := range paths {
		if s.proposer.TryInTerm(s.term, txn.Txn{Kind: txn.Sweep, Op: sdk.Op{Path: path}}) != nil {
			s.last.Store(nil)
			return false
		}
	}
	return true
}

// applied continues the round when the last of the proposed sweeps is applied.
func (s *sweeper) applied(path string) {
	if last := s.last.Load(); last != nil && *last == path && s.last.CompareAndSwap(last, nil) {
		s.more.send()
	}
}

// unneeded are the nodes of modules that no rule names, as they are now.
func (s *sweeper) unneeded(now int64) (list []txn.Txn) {
	var rules, zxid int64
	s.store.View(func(state *fsm.State) { rules, zxid = state.Rules, state.Zxid })
	all := nodes{s.store}
	for _, path := range admit.Orphans(steadyNodes{all}, now) {
		made := all.Get(path).Stat.Mzxid
		if made > zxid {
			continue // somebody has set it while this was being looked at
		}
		list = append(list, txn.Txn{
			Kind: txn.Discard, Rules: rules, Op: sdk.Op{Path: path},
			Guards: []txn.Guard{{Kind: txn.GuardNode, Path: path, Zxid: made}},
		})
	}
	return list[:min(len(list), maxUnneeded)]
}

// steadyNodes are the nodes with steady times.
type steadyNodes struct{ nodes }

// Get implements admit.Nodes.
func (n steadyNodes) Get(path string) sdk.Node {
	return store.Get(n.store, func(s *fsm.State) sdk.Node {
		data, _, stat, ok := s.Tree.Get(path)
		stat.Mtime = s.Calendar.Steady(stat.Mzxid, stat.Mtime)
		return sdk.Node{Present: ok, Stat: stat, Data: data}
	})
}
