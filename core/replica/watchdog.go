package replica

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/internal/planted"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/replica/peer"
)

const (
	watchInterval = 100 * time.Millisecond
	pauseTime     = time.Second      // a look that is so late shows that the process was paused
	startTime     = 30 * time.Second // for which a node that has not served yet logs no trouble but that of its disk, and a pause
)

// watchdog finds the troubles of a node, and acts on them. It waits neither for raft nor for the disk.
type watchdog struct {
	log        *Log
	current    atomic.Pointer[verdict]
	entryBytes atomic.Int64 // of the last records that this node has appended

	mu        sync.Mutex // guards all below
	diagnosis diagnosis
	looked    time.Time
	writes    uint64 // Store.Writes at the last look
	commit    uint64 // raft's commit index at the last look
	applied   uint64 // fsm.newest at the last look
}

// verdict returns the present verdict on the node.
func (w *watchdog) verdict() verdict {
	if v := w.current.Load(); v != nil {
		return *v
	}
	return verdict{}
}

// noteAppend is called before the node appends entries.
func (w *watchdog) noteAppend(entries []*raft.Log) {
	if last := entries[len(entries)-1]; last.Type == raft.LogCommand {
		w.entryBytes.Store(int64(len(last.Data)))
	}
}

// run looks at the node and logs each trouble once, until raft is told to shut down.
func (w *watchdog) run() {
	l, started, served := w.log, time.Now(), false
	backoff := electionBackoff{log: l, leaderTerm: l.raft.CurrentTerm()}
	for logged := Trouble(""); ; {
		select {
		case <-time.After(watchInterval):
		case <-l.raftEnds:
			return
		}
		trouble := w.look()
		backoff.update()
		serves := trouble == "" && l.route.Load() != nil
		switch served = served || l.reporter.wasRecent(); {
		case trouble == logged:
		case serves:
			l.logger.Info("this server serves clients again", "was", string(logged))
			logged = ""
		case trouble != "" && (served || trouble == DiskHangs || trouble.pauses() || time.Since(started) >= startTime):
			l.logger.Error("this server serves no clients", "state", string(trouble), "reason", trouble.Error())
			logged = trouble
		}
	}
}

// look makes a new verdict, and has the transport and keepRoute follow it.
func (w *watchdog) look() Trouble {
	w.mu.Lock()
	defer w.mu.Unlock()
	l, now := w.log, time.Now()
	if now.Sub(w.looked) > pauseTime {
		w.diagnosis.restart(now)
	}
	w.looked = now
	v := w.diagnosis.next(now, w.symptoms(now))
	if v != w.verdict() && !planted.Is("pings-without-lease") {
		w.current.Store(&v)
		l.transport.SetCondition(v.condition)
		l.leader.recheck()
	}
	return v.trouble
}

// symptoms collects the symptoms of the node. The caller holds mu.
func (w *watchdog) symptoms(now time.Time) symptoms {
	l, servers := w.log, w.log.servers()
	s := symptoms{leader: l.currentLeader(), onlyVoter: areMajority(servers, l.cfg.ID), pause: l.pauser.current()}
	s.absent = l.store.Err() != nil || l.fsm.halt.err() != nil || errors.Is(l.members.NoLeaderReason(), membership.ErrRemoved) ||
		len(servers) > 0 && !hasServer(servers, l.cfg.ID)
	s.confirmed, s.recent = l.reporter.times()

	writes, underWay := l.store.Writes()
	commit, applied, p := l.raft.CommitIndex(), l.fsm.newest.Load(), l.proposer.Load()
	s.diskStalls = underWay && writes == w.writes
	uncommitted := s.leader.isSelf && (s.diskStalls || l.raft.LastIndex() > commit)
	s.commitStalls = commit == w.commit && applied == w.applied && (uncommitted || p != nil && p.hasInFlight())
	w.writes, w.commit, w.applied = writes, commit, applied
	if !s.leader.isSelf {
		return s
	}

	s.accepting, s.entryTime = p != nil, applyTimeout-commitTimeout
	if uncommitted {
		s.entryTime = peer.TimeToSend(int(w.entryBytes.Load()))
	}
	var answer []string
	reach := []string{l.cfg.ID}
	for _, m := range servers {
		if c := l.transport.Contacts.Of(m.ID); c.Term == s.leader.term && now.Sub(c.Sent) < l.cfg.HeartbeatTimeout {
			if answer = append(answer, string(m.ID)); !c.CutOff {
				reach = append(reach, string(m.ID))
			}
		}
	}
	s.othersCanElect, s.outOfReach = areMajority(servers, answer...), !areMajority(servers, reach...)
	return s
}
