package replica

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/disk"
)

// Workaround: raft's election timeout includes four writes that follow each other: the term and the vote of the candidate,
// and those of a voter. If they take longer than the timeout, every candidate gives up before its votes arrive, and begins
// the next election. No issue of hashicorp/raft is known.
//
// Without this file a cluster with slow disks that has lost its leader elects no other. Delete it when raft lengthens the
// timeout after a failed election.

const (
	maxDoublings     = 4  // the election timeout is at most 16 times its setting
	writesInElection = 10 // an election takes four writes of two syncs each, and the first write of the leader
)

// electionBackoff fits the election timeout to this node's disk. The disk of a voter may be slower, so each election that
// fails after the first also makes the timeout four times as long. A node that is cut off counts none, because its pre-votes
// fail and its term stays. The goroutine of the watchdog owns it.
type electionBackoff struct {
	raft       *raftNode
	store      *disk.Store
	setting    time.Duration // Config.ElectionTimeout
	leaderTerm uint64        // in which the node has known a leader last, or has started
}

// update sets the timeout that raft reads at the beginning of its next election.
func (b *electionBackoff) update() {
	now := b.raft.currentLeader()
	if now.isSelf || now.id != "" {
		b.leaderTerm = now.term
	}
	failed := max(now.term-b.leaderTerm, 1)
	want := b.setting * time.Duration(1<<min(2*(failed-1), maxDoublings))
	want = min(max(want, writesInElection*b.store.WriteTime()), b.setting<<maxDoublings)
	if b.raft.ReloadableConfig().ElectionTimeout == want {
		return
	}
	if err := b.raft.tune(func(r *raft.ReloadableConfig) { r.ElectionTimeout = max(want, r.HeartbeatTimeout) }); err != nil {
		b.raft.logger.Warn("cannot change raft's timeouts", "error", err)
	}
}
