package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// leaderInfo is what raft says about the leader. Without a known leader, both isSelf and id are zero.
type leaderInfo struct {
	term     uint64
	isSelf   bool   // this node leads
	id, addr string // another node leads
}

// leaderState belongs to the goroutine keepRoute, except for changed and ctx.
type leaderState struct {
	changed chan struct{} // of capacity one: something may have changed
	ctx     context.Context
	stop    context.CancelFunc

	info       leaderInfo    // of the route
	route      route         // nil: none
	announced  bool          // the machine knows of the route
	members    []raft.Server // those that the transport knows while this node leads
	diskFailed bool          // and was logged
	connected  time.Time     // when the last stream to a leader was ready
	pause      time.Duration // before the last stream was started
	known      bool          // the other members were told that this node has started
	left       time.Time     // when this node, while it was halted, tried to hand over the leadership last
}

func newLeaderState() leaderState {
	s := leaderState{changed: make(chan struct{}, 1)}
	s.ctx, s.stop = context.WithCancel(context.Background())
	return s
}

// recheck has keepRoute compare its route with raft's leader. It does not wait.
func (s *leaderState) recheck() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// nextPause is how long to wait before the next stream to a leader is started: longer each time when the last stream did
// not last a second. Two nodes with the same id would otherwise close each other's streams in a fast loop.
func (s *leaderState) nextPause() time.Duration {
	if time.Since(s.connected) > time.Second {
		s.pause = 0
	} else {
		s.pause = min(max(2*s.pause, peer.MinPause), peer.MaxPause)
	}
	return s.pause
}

// retryLead is how long a leader that could not apply a barrier waits before it tries again; leadership is probably moving.
const retryLead = 20 * time.Millisecond

var (
	errClosed        = errors.New("the log was closed")
	errLeaderChanged = errors.New("the leader has changed")
)

// observeRaft calls recheck whenever raft's state, leader or members may have changed.
func (l *Log) observeRaft() {
	l.raft.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.RaftState, raft.LeaderObservation, raft.PeerObservation:
			l.leader.recheck()
		}
		return false // nothing is sent to a channel
	}))
	l.leader.recheck()
}

// keepRoute keeps the route to the current leader. When raft elects this node, keepRoute starts the proposer, which is the
// route then. Only this goroutine tells the machine about leaders. It ends when the log is closed.
func (l *Log) keepRoute() {
	defer l.dropRoute(errClosed)
	for {
		select {
		case <-l.leader.ctx.Done():
			return
		case <-l.leader.changed:
			l.updateRoute()
		}
	}
}

// updateRoute drops a route that is broken or leads to another node than raft's leader, and starts the next one.
func (l *Log) updateRoute() {
	if err := l.store.Err(); err != nil {
		l.leaveAfterDiskFailure(err)
		return
	}
	if err := l.fsm.halt.err(); err != nil {
		l.leaveLeadership(err)
		return
	}
	s, v := &l.leader, l.watchdog.verdict()
	if v.stops && s.announced {
		l.stopServing(v.trouble)
		return
	}
	if v.trouble.pauses() && l.raft.State() == raft.Leader {
		l.leaveLeadership(v.trouble)
		return
	}
	now := l.currentLeader()
	if s.route != nil {
		if err := s.route.Err(); err != nil {
			if !s.info.isSelf {
				l.electSooner(s.info)
			}
			l.dropRoute(err)
		} else if now != s.info {
			l.dropRoute(errLeaderChanged)
		}
	}
	switch {
	case s.route == nil && now.isSelf && !v.stops:
		l.startLeading(now)
	case s.route == nil && now.id != "":
		s.info = now
		records := l.port.ForwardTo(l.cfg.ID, cluster.Member{ID: now.id, Addr: now.addr}, now.term, s.nextPause(), s.recheck)
		s.route = records
		l.reporter.follow(now, records)
	case s.route != nil && !s.announced && s.route.Ready():
		if l.reporter.hurry(); !v.stops {
			l.startFollowing()
		}
	case s.route != nil && s.info.isSelf:
		if !slices.Equal(s.members, l.servers()) {
			l.startTransport(s.info.term)
		}
		l.proposer.Load().closeStreams(l.mayForward)
	}
}

// stopServing drops the route of a node in trouble. A leader then waits for the outcome of its last entries, which those of
// its next proposer must not overtake.
func (l *Log) stopServing(trouble Trouble) {
	p, led := l.leader.route.(*proposer)
	if l.dropRoute(trouble); led {
		p.awaitEnd(l.leader.ctx.Done())
	}
	l.leader.recheck()
}

// leaveAfterDiskFailure ends raft on this node: its disk does not keep what is written. Raft has acknowledged nothing that
// the disk refused. The other nodes continue.
func (l *Log) leaveAfterDiskFailure(cause error) {
	l.endRaft()
	if err := l.transport.Close(); err != nil {
		l.logger.Debug("close the transport", "error", err)
	}
	if !l.leader.diskFailed {
		l.leader.diskFailed = true
		switch {
		case errors.Is(cause, disk.ErrDamaged):
			l.logger.Error("an entry that this node has yet to apply is damaged: the node has to be restarted to repair it", "error", cause)
			l.cfg.OnShortage(cause)
		case disk.IsShortage(cause):
			l.logger.Error("the log cannot be written for lack of file descriptors or memory: this node has to be restarted", "error", cause)
			l.cfg.OnShortage(cause)
		default:
			l.logger.Error("the disk has failed: this node takes no part in the cluster until it is restarted", "error", cause)
		}
	}
	l.dropRoute(cause)
}

// currentLeader asks raft who leads. Raft has no call for all parts at once; if the term and the state are the same before
// and after, the leader belongs to them.
func (l *Log) currentLeader() leaderInfo {
	for {
		term, state := l.raft.CurrentTerm(), l.raft.State()
		addr, id := l.raft.LeaderWithID()
		if term != l.raft.CurrentTerm() || state != l.raft.State() {
			continue
		}
		switch {
		case state == raft.Leader:
			return leaderInfo{term: term, isSelf: true}
		case state == raft.Follower && string(id) != l.cfg.ID:
			return leaderInfo{term: term, id: string(id), addr: string(addr)}
		}
		return leaderInfo{term: term}
	}
}

// startLeading makes this node's proposer the route, once everything committed before the term is applied here.
func (l *Log) startLeading(now leaderInfo) {
	if err := l.raft.Barrier(0).Error(); err != nil || l.fsm.halt.err() != nil || l.currentLeader() != now {
		time.AfterFunc(retryLead, l.leader.recheck)
		return
	}
	s := &l.leader
	submit := func(entry []byte) outcome {
		if l.cfg.Stamp != nil {
			if record := l.cfg.Stamp(); record != nil {
				entry = batch.AppendRecord(entry, record)
			}
		}
		return l.raft.Apply(entry, 0).Error
	}
	p := newProposer(now.term, l.cfg.MaxEntry, l.cfg.Now, submit, s.recheck, l.raftEnds)
	s.info, s.route, s.announced = now, p, true
	l.fsm.proposer.Store(p)
	l.publish(p)
	l.startTransport(now.term)
	l.hasLeader()
	l.logger.Debug("this node leads", "term", now.term) // the machine logs the change for the operator
	l.machine.Lead(now.term)
	l.proposer.Store(p)
	l.reporter.hurry()
}

// publish makes a route the one that Propose uses.
func (l *Log) publish(r route) { l.route.Store(&r) }

// startTransport tells the transport to which members this leader sends.
func (l *Log) startTransport(term uint64) {
	l.leader.members = l.servers()
	l.transport.Lead(term, l.leader.members)
}

// startFollowing announces a leader that has accepted the stream of this node.
func (l *Log) startFollowing() {
	s := &l.leader
	s.announced, s.connected = true, time.Now()
	l.publish(s.route)
	l.hasLeader()
	l.logger.Debug("this node follows", "leader", s.info.id, "term", s.info.term) // as in startLeading
	l.machine.Follow(s.info.id, s.info.term)
}

// dropRoute closes the route and tells the machine in this order: no more proposals are taken, records may be lost, there
// is no leader.
func (l *Log) dropRoute(cause error) {
	s := &l.leader
	if s.route == nil {
		return
	}
	l.route.Store(nil)
	l.proposer.Store(nil)
	l.fsm.proposer.Store(nil)
	l.transport.StopLeading()
	l.reporter.follow(leaderInfo{}, nil)
	if used := s.route.Close(cause); used {
		l.machine.Lost(fmt.Errorf("records of term %d may be lost: %w", s.info.term, cause))
	}
	if s.announced {
		l.logger.Debug("this node has no leader", "term", s.info.term, "cause", cause) // the watchdog logs it if it lasts
		l.machine.Follow("", s.info.term)
	}
	s.info, s.route, s.announced = leaderInfo{}, nil, false
}
