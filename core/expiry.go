package core

import (
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/internal/capacity"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/grace"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// expirer ends, on the leader, the sessions that no server has heard of for their timeout. On every server it logs them.
type expirer struct {
	choreBase
	tick    time.Duration
	tracker *session.Tracker
	grace   *grace.Keeper

	// The lock of the state guards these.
	writers  []int64 // on the leader, the sessions whose writes the current batch has applied
	expiries expiries
}

// track has the leader watch over a session from now on. The session gets one tick more than its time-out, in which
// its server closes the connection; see core/internal/lease.
func (e *expirer) track(id int64, registered *session.Registration) {
	if e.leadership.OwnTerm() != 0 {
		e.tracker.Track(session.Due{Session: id, Epoch: registered.Epoch}, registered.After()+e.tick, time.Now())
	}
}

// trackAll gives every session its full timeout, unless the sessions belong to an ensemble. The caller holds the state.
func (e *expirer) trackAll(s *fsm.State) {
	if e.leadership.OwnTerm() != 0 && !s.Migration.Follows() {
		for _, id := range s.Sessions.IDs() {
			e.track(id, s.Sessions.Get(id))
		}
	}
}

// wrote notes that a write of a session was applied. The caller holds the state.
func (e *expirer) wrote(id int64) {
	if e.leadership.OwnTerm() != 0 {
		e.writers = append(e.writers, id)
	}
}

// batchApplied counts the writes of a batch as signs of life. The caller holds the state.
func (e *expirer) batchApplied() {
	e.tracker.Heard(e.writers, time.Now())
	e.writers = e.writers[:0]
}

// expire proposes the end of the sessions whose time-out has passed. A proposal that was not taken is tried again at
// the next tick; one that is lost was lost with the leadership, and the next leader begins anew, with full time-outs: no
// earlier leader's proposal counts in its term.
func (e *expirer) expire() {
	term := e.leadership.OwnTerm()
	cutoff := time.Now().Add(-e.grace.Current())
	for _, due := range e.tracker.Expired(cutoff) {
		err := e.proposer.TryInTerm(term, txn.Txn{Kind: txn.Expire, Session: due.Session, Epoch: due.Epoch})
		if err != nil && term == e.leadership.OwnTerm() {
			e.tracker.Track(due, e.tick, cutoff)
		}
	}
}

// maxExpiredLines is how many expired sessions are logged one by one in a tick. The others are counted in one line.
const maxExpiredLines = 50

// expiries are sessions that have expired and are not logged yet. Apply notes them while it holds the state; the chores
// log them, so that a slow log does not hold up the state.
type expiries struct {
	list []expiry
	more int // beyond maxExpiredLines
}

// expiry is one expired session.
type expiry struct {
	session int64
	timeout time.Duration
	who     []sdk.Identity // its client; nil when another node has served it last
}

// noteExpiry notes, for the log, that a session has expired. The leader notes every one, another node those that it has
// served last. The caller holds the state.
func (e *expirer) noteExpiry(id int64, registered *session.Registration, who []sdk.Identity) {
	switch {
	case who == nil && e.leadership.OwnTerm() == 0:
	case len(e.expiries.list) >= maxExpiredLines:
		e.expiries.more++
	default:
		e.expiries.list = append(e.expiries.list, expiry{id, registered.After(), who})
	}
}

// logExpiries logs the sessions that have expired since it was last called.
func (e *expirer) logExpiries() {
	var noted expiries
	e.store.Update(func(*fsm.Machine) { noted, e.expiries = e.expiries, expiries{} })
	for _, x := range noted.list {
		args := []any{"session", fmt.Sprintf("%#x", x.session), "timeout", x.timeout}
		e.logger.Info("session expired", append(args, describe(x.who)...)...)
	}
	if noted.more > 0 {
		e.logger.Info("more sessions expired", "count", noted.more)
	}
}

// describe gives the client's address and users as fields of a log line. It leaves out the hash of a digest identity.
func describe(who []sdk.Identity) (args []any) {
	var users []string
	for _, identity := range who {
		switch identity.Scheme {
		case "ip":
			args = append(args, "client", identity.ID)
		case sdk.SchemeDigest:
			name, _, _ := strings.Cut(identity.ID, ":")
			users = append(users, identity.Scheme+":"+name)
		default:
			users = append(users, identity.Scheme+":"+identity.ID)
		}
	}
	if len(users) > 0 {
		args = append(args, "user", strings.Join(users, " "))
	}
	return args
}

// newGrace returns the part that delays expiries while a member turns clients away.
func newGrace(n *Node) *grace.Keeper {
	return &grace.Keeper{
		ID: n.cfg.ID, Tick: n.cfg.Tick, LastCrowded: n.cfg.LastCrowded, Peers: n.log,
		Leader:    func() string { return n.log.Status().Leader },
		Followers: func() int { return n.log.Status().LiveFollowers },
	}
}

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

// trimsTogether is the number of Trim records that the leader proposes at a time while the history has too many entries.
const trimsTogether = 4

// agingDelay is the milliseconds for which the leader leaves an old entry to the next write, which needs no further record.
const agingDelay = 2000

// trimmer keeps, on the leader, the history within the capacity and its policies. A full store has no writes that would.
type trimmer struct {
	choreBase
	gate *capacity.Gate
}

// trim proposes Trim records if the history has too many or too old entries, or its ceiling is out of date.
func (t *trimmer) trim() {
	term := t.leadership.OwnTerm()
	if term == 0 || t.store.Migration().Follows() {
		return
	}
	record, count, bytes := txn.Txn{Kind: txn.Trim}, 0, t.gate.State().Capacity
	t.store.View(func(s *fsm.State) {
		record.Ceiling = historyCeiling(s, bytes)
		if s.HistoryExceeds() {
			count = trimsTogether
		} else if record.Ceiling != s.HistoryCeiling || s.HistoryAged(t.store.SteadyNow()-agingDelay) {
			count = 1
		}
	})
	for range count {
		_ = t.proposer.TryInTerm(term, record) // if it is lost, the next call tries again
	}
}

// historyCeiling returns the tree.Size at which the data takes 95 % of a capacity. It returns the ceiling of the state if
// that is near enough, or if the data is too small to need one.
func historyCeiling(s *fsm.State, bytes int64) int64 {
	data, noted := s.Tree.Footprint(), s.HistoryCeiling
	if bytes == 0 || noted == 0 && data < bytes/64 {
		return 0
	}
	ceiling := max(bytes/20*19-(data-tree.Size(s.Tree)), 1)
	if noted > 0 && max(ceiling-noted, noted-ceiling) <= bytes/50 {
		return noted
	}
	return ceiling
}
