package replica

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/core/replica/raftlog"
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

// space is what this node knows of the disks of the cluster. Log.Close ends its two goroutines, watch and report.
type space struct {
	*disk.Space // of this node
	cfg         *Config
	raftlog     *raftlog.Logger
	members     *membership.Node

	anyVoterLow atomic.Bool // as the leader said last; on the leader, as it knows

	mu  sync.Mutex           // guards low
	low map[string]time.Time // on the leader: members that reported little space, and when
}

// LowSpace reports whether a voter has asked the leader, some seconds ago, that the cluster accept only deletes. The call is
// cheap. Status.LowSpace tells of this node's disk.
func (l *Log) LowSpace() bool { return l.space.anyVoterLow.Load() }

// watch measures the free space until ctx ends.
func (s *space) watch(ctx context.Context) {
	for peer.Sleep(ctx, measureInterval) {
		if err := s.Measure(); err != nil {
			s.raftlog.WarnSometimes("space", "cannot measure the free disk space", "error", err)
		}
	}
}

// report sends the reports of this node until ctx ends.
func (s *space) report(ctx context.Context) {
	for peer.Sleep(ctx, spaceReportInterval) {
		s.tellLeader(ctx)
	}
}

// tellLeader sends one report. Without a leader, its last answer stays.
func (s *space) tellLeader(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	kind := peer.RequestSpaceOK
	if s.cfg.OtherShortage != nil && s.cfg.OtherShortage() {
		kind = peer.RequestSpaceLow
	}
	if low, err := s.members.AskLeader(ctx, peer.Request{Kind: kind, Member: cluster.Member{ID: s.cfg.ID}}); err == nil {
		s.anyVoterLow.Store(low != 0)
	}
}

// answer answers such a report on the leader.
func (s *space) answer(r peer.Request) peer.Reply {
	if r.Kind != peer.RequestSpaceLow && r.Kind != peer.RequestSpaceOK {
		return peer.Reply{Kind: peer.Refused, Text: "this release does not know the request"}
	}
	now, low := time.Now(), r.Kind == peer.RequestSpaceLow
	if s.note(r.Member.ID, low, now) {
		if low {
			s.cfg.Logger.Warn("a member reports little disk space: if it is a voter, the cluster accepts only deletes until it has more", "member", r.Member.ID)
		} else {
			s.cfg.Logger.Info("a member has enough disk space again", "member", r.Member.ID)
		}
	}
	anyLow := s.isAnyVoterLow(s.members.Members(), now)
	s.anyVoterLow.Store(anyLow)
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

// checkSnapshotFits returns an error if a snapshot of another node would leave the log no room for its next file.
func (s *space) checkSnapshotFits(bytes int64) error {
	if err := s.Measure(); err != nil {
		return nil // watch logs that
	}
	if free := s.Free(); uint64(bytes)+uint64(s.cfg.SegmentSize) > free {
		return fmt.Errorf("the snapshot of the leader has %d MiB, and only %d MiB of the disk of %s are free", bytes>>20, free>>20, s.cfg.ID)
	}
	return nil
}
