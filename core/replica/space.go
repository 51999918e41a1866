package replica

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// Members of releases up to 0.3.0 cannot pause. Each tells the leader whether its disk has enough space, and learns in the
// reply whether the disk of any voter has not. Then all refuse writes. A newer member takes part, so that it spares their
// disks and can stop their clients; see Config.OtherShortage. A new leader knows after the next reports.

const (
	measureInterval     = time.Second
	spaceReportInterval = 5 * time.Second
	reportTimeout       = 2 * time.Second
	reportExpires       = 3 * spaceReportInterval // how long the leader counts a member that reported little space and then nothing more
)

// space is what this node knows of the disks of the cluster.
type space struct {
	*disk.Space             // of this node
	anyVoterLow atomic.Bool // as the leader said last; on the leader, as it knows

	mu  sync.Mutex           // guards low
	low map[string]time.Time // on the leader: members that reported little space, and when
}

// LowSpace reports whether a voter has asked the leader, some seconds ago, that the cluster accept only deletes. The call is
// cheap. Status.LowSpace tells of this node's disk.
func (l *Log) LowSpace() bool { return l.space.anyVoterLow.Load() }

// watchSpace measures the free space. It ends when the log is closed.
func (l *Log) watchSpace() {
	for peer.Sleep(l.leader.ctx, measureInterval) {
		if err := l.space.Measure(); err != nil {
			l.raftlog.WarnSometimes("space", "cannot measure the free disk space", "error", err)
		}
	}
}

// reportSpace sends the reports of this node. It ends when the log is closed.
func (l *Log) reportSpace() {
	for peer.Sleep(l.leader.ctx, spaceReportInterval) {
		l.tellLeaderOfSpace()
	}
}

// tellLeaderOfSpace sends one report. Without a leader, its last answer stays.
func (l *Log) tellLeaderOfSpace() {
	ctx, cancel := context.WithTimeout(l.leader.ctx, reportTimeout)
	defer cancel()
	kind := peer.RequestSpaceOK
	if l.cfg.OtherShortage != nil && l.cfg.OtherShortage() {
		kind = peer.RequestSpaceLow
	}
	if low, err := l.members.AskLeader(ctx, peer.Request{Kind: kind, Member: cluster.Member{ID: l.cfg.ID}}); err == nil {
		l.space.anyVoterLow.Store(low != 0)
	}
}

// answerSpace answers such a report on the leader.
func (l *Log) answerSpace(r peer.Request) peer.Reply {
	if r.Kind != peer.RequestSpaceLow && r.Kind != peer.RequestSpaceOK {
		return peer.Reply{Kind: peer.Refused, Text: "this release does not know the request"}
	}
	now, low := time.Now(), r.Kind == peer.RequestSpaceLow
	if l.space.note(r.Member.ID, low, now) {
		if low {
			l.logger.Warn("a member reports little disk space: if it is a voter, the cluster accepts only deletes until it has more", "member", r.Member.ID)
		} else {
			l.logger.Info("a member has enough disk space again", "member", r.Member.ID)
		}
	}
	anyLow := l.space.isAnyVoterLow(l.members.Members(), now)
	l.space.anyVoterLow.Store(anyLow)
	if anyLow {
		return peer.Reply{Kind: peer.Done, Value: 1}
	}
	return peer.Reply{Kind: peer.Done}
}

// note remembers the report of a member and says whether it differs from the one before.
func (s *space) note(id string, low bool, now time.Time) (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, wasLow := s.low[id]
	if !low {
		delete(s.low, id)
		return wasLow
	}
	if s.low == nil {
		s.low = make(map[string]time.Time)
	}
	s.low[id] = now
	return !wasLow
}

// isAnyVoterLow reports whether one of the members that vote has reported little space lately.
func (s *space) isAnyVoterLow(members []cluster.Member, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range members {
		if reported, low := s.low[m.ID]; low && !m.Observer && now.Sub(reported) < reportExpires {
			return true
		}
	}
	return false
}
