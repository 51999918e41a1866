package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/core/replica/raftlog"
)

// Errors of Propose. The record was not taken, and no other record is lost because of it.
var (
	// ErrNoLeader is returned when no leader is known, or the leader cannot be reached.
	ErrNoLeader = peer.ErrNoLeader
	// ErrBusy is returned when 64 MiB of records wait already. See Log.Room.
	ErrBusy = peer.ErrBusy
	// ErrTooLarge is returned for a record of more than batch.MaxLargeRecord bytes.
	ErrTooLarge = errors.New("record is too large")
)

// MaxRecord is the size in bytes of the largest report.
const MaxRecord = batch.MaxRecord

// route is where the records of this node go: to raft while this node leads, to the leader otherwise. It belongs to one
// leader and one term. Once broken, it stays broken.
type route interface {
	// Propose takes a record, or returns one of the errors above. Any goroutine may call it.
	Propose(record []byte) error
	// Room is closed when callers that got ErrBusy should try again.
	Room() <-chan struct{}
	// Ready reports whether the route takes records.
	Ready() bool
	// Err says why the route is broken; nil while it works, or is not ready yet.
	Err() error
	// Close breaks the route, waits until nothing moves in it any more, and reports whether it ever took a record.
	Close(cause error) (used bool)
}

var (
	_ route = (*proposer)(nil)
	_ route = (*peer.Forwarder)(nil)
)

// proposals passes the records of this node to its route. Any goroutine may call it; only the router sets the route.
type proposals struct {
	route atomic.Pointer[route] // nil: no leader
}

// current returns the route, or nil.
func (p *proposals) current() route {
	if r := p.route.Load(); r != nil {
		return *r
	}
	return nil
}

// Propose puts a record into the log, behind those that this node has proposed before. It copies the record and does not
// wait. Machine.Apply gets the record when it is committed; Machine.Lost says when that may never happen. After an
// error (ErrNoLeader, ErrBusy, ErrTooLarge) the record was not taken.
func (l *Log) Propose(record []byte) error { return l.proposals.propose(record) }

func (p *proposals) propose(record []byte) error {
	if len(record) > batch.MaxLargeRecord {
		return ErrTooLarge
	}
	r := p.current()
	if r == nil {
		return ErrNoLeader
	}
	return r.Propose(record)
}

// ProposeIn is Propose for decisions that only the leader of a term may make: the record enters the log in that term or
// never. It is never forwarded, and when it is lost Machine.Lost is not called: the next leader decides anew. ErrNoLeader
// means that this node does not lead in the term.
func (l *Log) ProposeIn(term uint64, record []byte) error { return l.proposals.proposeIn(term, record) }

func (p *proposals) proposeIn(term uint64, record []byte) error {
	if len(record) > batch.MaxLargeRecord {
		return ErrTooLarge
	}
	if own, leads := p.current().(*proposer); leads && own.term == term {
		return own.proposeUntracked(record)
	}
	return ErrNoLeader
}

// Room gives a channel that is closed when callers that got ErrBusy should try again: half of the queue is free, or the
// route is broken.
func (l *Log) Room() <-chan struct{} {
	if r := l.proposals.current(); r != nil {
		return r.Room()
	}
	return batch.Free
}

// Report passes data, at most MaxRecord bytes, to Machine.Report of the leader; if that is this node, before it returns. It
// is false when the data was not sent. Data that was sent may still be lost.
func (l *Log) Report(data []byte) bool {
	if l.leadership.leads() {
		l.machine.Report(l.cfg.ID, data)
		return true
	}
	f, follows := l.proposals.current().(*peer.Forwarder)
	return follows && len(data) <= MaxRecord && f.Report(data)
}

// router keeps the route to the current leader, and is the only one that tells the machine about leaders.
//
// On the leader, four fields hold the same *proposer. startLeading sets them in this order:
//
//   - router.route;
//   - fsm.proposer, so that the fsm tells it which entries are committed;
//   - proposals.route, from which on Propose works;
//   - leadership.proposer, after the call of Machine.Lead, from which on the leader accepts the streams of followers.
//
// On a follower, router.route and proposals.route hold the same *peer.Forwarder, and the other two are nil.
type router struct {
	ctx        context.Context // ends run and the helpers; Log.Close cancels it
	changed    signal          // the route may no longer fit raft's leader
	cfg        *Config
	raftlog    *raftlog.Logger
	raft       *raftNode
	port       *peer.Port
	transport  *peer.Transport
	store      *disk.Store
	fsm        *fsm
	proposals  *proposals
	leadership *leadership
	watchdog   *watchdog
	reporter   *reporter
	notices    *notices
	reads      *reads
	retirement *retirement

	// The goroutine of run owns all below.
	helpers    sync.WaitGroup // the goroutines of electSooner and tellStart
	info       leaderInfo     // of the route
	route      route          // nil: none
	announced  bool           // the machine knows of the route
	members    []raft.Server  // those that the transport knows while this node leads
	diskFailed bool           // and was logged
	connected  time.Time      // when the last stream to a leader was ready
	pause      time.Duration  // before the last stream was started
	known      bool           // the other members were told that this node has started
	left       time.Time      // when this node, while it was halted, tried to hand over the leadership last
}

// nextPause is how long to wait before the next stream to a leader is started: longer each time when the last stream did
// not last a second. Two nodes with the same id would otherwise close each other's streams in a fast loop.
func (r *router) nextPause() time.Duration {
	if time.Since(r.connected) > time.Second {
		r.pause = 0
	} else {
		r.pause = min(max(2*r.pause, peer.MinPause), peer.MaxPause)
	}
	return r.pause
}

// retryLead is how long a leader that could not apply a barrier waits before it tries again; leadership is probably moving.
const retryLead = 20 * time.Millisecond

var (
	errClosed        = errors.New("the log was closed")
	errLeaderChanged = errors.New("the leader has changed")
)

// run updates the route until ctx ends. When raft elects this node, it starts the proposer, which is the route then.
func (r *router) run() {
	defer r.helpers.Wait()
	defer r.dropRoute(errClosed)
	for {
		select {
		case <-r.ctx.Done():
			return
		case <-r.changed:
			r.updateRoute()
		}
	}
}

// updateRoute drops a route that is broken or leads to another node than raft's leader, and starts the next one.
func (r *router) updateRoute() {
	if err := r.store.Err(); err != nil {
		r.leaveAfterDiskFailure(err)
		return
	}
	mayLead := r.retirement.checked.Load() // first, because the check can end with the retirement
	if r.retirement.isRetired() {
		r.endRaft()
		r.dropRoute(Retired)
		return
	}
	if err := r.fsm.halt.err(); err != nil {
		r.leaveLeadership(err)
		return
	}
	v := r.watchdog.verdict()
	if v.stops && r.announced {
		r.stopServing(v.trouble)
		return
	}
	if v.trouble.pauses() && r.raft.State() == raft.Leader {
		r.leaveLeadership(v.trouble)
		return
	}
	now := r.raft.currentLeader()
	if r.route != nil {
		if err := r.route.Err(); err != nil {
			if !r.info.isSelf {
				r.electSooner(r.info)
			}
			r.dropRoute(err)
		} else if now != r.info {
			r.dropRoute(errLeaderChanged)
		}
	}
	switch {
	case r.route == nil && now.isSelf && !v.stops && mayLead:
		r.startLeading(now)
	case r.route == nil && now.id != "":
		r.info = now
		records := r.port.ForwardTo(r.cfg.ID, cluster.Member{ID: now.id, Addr: now.addr}, now.term, r.nextPause(), r.changed.send)
		r.route = records
		r.reporter.follow(now, records)
	case r.route != nil && !r.announced && r.route.Ready():
		r.reporter.wanted.send()
		r.tellStart()
		if !v.stops && r.reporter.isRecent() {
			r.startFollowing()
		}
	case r.route != nil && r.info.isSelf:
		if !slices.Equal(r.members, r.raft.servers()) {
			r.startTransport(r.info.term)
		}
		r.leadership.proposer.Load().closeStreams(r.leadership.mayForward)
	}
}

// stopServing drops the route of a node in trouble. A leader then waits for the outcome of its last entries, which those of
// its next proposer must not overtake.
func (r *router) stopServing(trouble Trouble) {
	p, led := r.route.(*proposer)
	if r.dropRoute(trouble); led {
		p.awaitEnd(r.ctx.Done())
	}
	r.changed.send()
}

// endRaft ends raft on this node. The port still answers requests.
func (r *router) endRaft() {
	r.raft.end()
	if err := r.transport.Close(); err != nil {
		r.cfg.Logger.Debug("close the transport", "error", err)
	}
}

// leaveAfterDiskFailure ends raft on this node: its disk does not keep what is written. Raft has acknowledged nothing that
// the disk refused. The other nodes continue.
func (r *router) leaveAfterDiskFailure(cause error) {
	r.endRaft()
	if !r.diskFailed {
		r.diskFailed = true
		switch {
		case errors.Is(cause, disk.ErrDamaged):
			r.cfg.Logger.Error("an entry that this node has yet to apply is damaged: the node has to be restarted to repair it", "error", cause)
			r.cfg.OnShortage(cause)
		case disk.IsShortage(cause):
			r.cfg.Logger.Error("the log cannot be written for lack of file descriptors or memory: this node has to be restarted", "error", cause)
			r.cfg.OnShortage(cause)
		default:
			r.cfg.Logger.Error("the disk has failed: this node takes no part in the cluster until it is restarted", "error", cause)
		}
	}
	r.dropRoute(cause)
}

// startLeading makes this node's proposer the route, once everything committed before the term is applied here.
func (r *router) startLeading(now leaderInfo) {
	if !r.openTerm(now) {
		time.AfterFunc(retryLead, r.changed.send)
		return
	}
	submit := func(entry []byte) outcome {
		if r.cfg.Stamp != nil {
			if record := r.cfg.Stamp(); record != nil {
				entry = batch.AppendRecord(entry, record)
			}
		}
		return r.raft.Apply(entry, 0).Error
	}
	p := newProposer(now.term, r.cfg.MaxEntry, r.cfg.Now, submit, r.changed.send, r.raft.ends)
	r.info, r.route, r.announced = now, p, true
	r.fsm.proposer.Store(p)
	r.leadership.noticed.Store(0)
	r.publish()
	r.startTransport(now.term)
	r.hasLeader()
	r.cfg.Logger.Debug("this node leads", "term", now.term) // the machine logs the change for the operator
	r.fsm.machine.Lead(now.term)
	r.leadership.proposer.Store(p)
	r.reads.follow(now)
	r.reporter.wanted.send()
}

// publish makes the route the one that Propose uses.
func (r *router) publish() {
	route := r.route
	r.proposals.route.Store(&route)
}

// startTransport tells the transport to which members this leader sends.
func (r *router) startTransport(term uint64) {
	r.members = r.raft.servers()
	r.transport.Lead(term, r.members)
}

// startFollowing announces a leader that has accepted the stream of this node, and with which this node has caught up.
func (r *router) startFollowing() {
	r.announced, r.connected = true, time.Now()
	r.publish()
	r.reads.follow(r.info)
	r.hasLeader()
	r.cfg.Logger.Debug("this node follows", "leader", r.info.id, "term", r.info.term) // as in startLeading
	r.fsm.machine.Follow(r.info.id, r.info.term)
}

// dropRoute closes the route and tells the machine in this order: no more proposals are taken, records may be lost, there
// is no leader.
func (r *router) dropRoute(cause error) {
	if r.route == nil {
		return
	}
	r.reads.follow(leaderInfo{})
	r.proposals.route.Store(nil)
	r.leadership.proposer.Store(nil)
	r.fsm.proposer.Store(nil)
	r.transport.StopLeading()
	r.reporter.follow(leaderInfo{}, nil)
	if used := r.route.Close(cause); used {
		r.fsm.machine.Lost(fmt.Errorf("records of term %d may be lost: %w", r.info.term, cause))
	}
	if r.announced {
		r.cfg.Logger.Debug("this node has no leader", "term", r.info.term, "cause", cause) // the watchdog logs it if it lasts
		r.fsm.machine.Follow("", r.info.term)
	}
	r.info, r.route, r.announced = leaderInfo{}, nil, false
}

// retryTransfer is how long a halted leader waits before it tries again to hand the leadership over.
const retryTransfer = time.Second

// leaveLeadership ends the route of a halted node, and transfers the leadership to a voter that can serve.
func (r *router) leaveLeadership(cause error) {
	r.dropRoute(cause)
	if r.raft.State() != raft.Leader {
		return
	}
	if wait := retryTransfer - time.Since(r.left); wait > 0 { // perhaps all nodes are halted
		time.AfterFunc(wait, r.changed.send)
		return
	}
	r.left = time.Now()
	if err := r.raft.handOver(r.ctx, r.leadership.members); err != nil {
		r.raftlog.WarnSometimes("halted leader", "this node serves no clients, and no other node has taken the leadership", "error", err)
		time.AfterFunc(retryTransfer, r.changed.send)
	}
}

// hasLeader is called when this node leads or follows.
func (r *router) hasLeader() {
	r.watchdog.look() // the node has a quorum from now on, and not from the next look
	r.tellStart()
}

// tellStart tells the other members once that this node has started, so that they log their warnings about it again.
func (r *router) tellStart() {
	if !r.known {
		r.known = true
		r.helpers.Go(func() { r.notices.send(r.ctx, peer.RequestStarted) })
	}
}

// Opener is a Machine that may need an entry at the beginning of a term.
type Opener interface {
	// FirstRecords returns the records of that entry, or none. The leader calls it before Lead, when it has applied all
	// earlier entries. now is the time of the entry, in Unix milliseconds. The entry gets no Config.Stamp.
	FirstRecords(term uint64, now int64) [][]byte
}

// openTerm applies everything that was committed before the term of this leader, and then the first entry of an Opener.
// It reports whether this node can begin to serve.
func (r *router) openTerm(now leaderInfo) bool {
	leads := func() bool { return r.fsm.halt.err() == nil && r.raft.currentLeader() == now }
	if err := r.raft.Barrier(0).Error(); err != nil || !leads() {
		return false
	}
	opener, ok := r.fsm.machine.(Opener)
	if !ok {
		return true
	}
	millis := r.cfg.Now().UnixMilli()
	records := opener.FirstRecords(now.term, millis)
	if len(records) == 0 {
		return true
	}
	entry := batch.New(0, now.term)
	batch.SetTime(entry, millis)
	for _, record := range records {
		entry = batch.AppendRecord(entry, record)
	}
	err := r.raft.Apply(entry, 0).Error()
	return err == nil && leads()
}
