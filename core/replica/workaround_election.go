package replica

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/timescale"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// Workaround: a follower of hashicorp/raft checks at random times, one to two heartbeat timeouts apart, whether it has heard
// from the leader. After the leader has died, one to three timeouts pass until a follower becomes a candidate, and the first
// candidate is refused by followers that have not checked yet.
//
// Without it a cluster is without a leader for about twice as long after the leader was killed (TestFailover in
// core/coretest measures it). No issue of hashicorp/raft is known. Delete this file when raft notices that the connection to
// the leader is closed.
//
// Every follower has a stream to the leader, which ends when the leader's process ends. A follower whose stream breaks has
// raft check exactly one heartbeat timeout later, the followers in the order of their ids, some milliseconds apart. So when
// the candidate that completes a majority asks, the others have given up the leader already. If the leader is alive and only
// the stream broke, raft has heard from it meanwhile, and nothing happens.

// candidateStep is the time between two followers: enough for one to be refused before the next one asks.
const candidateStep = 25 * time.Millisecond

// stepFor returns that time for an election timeout. A raised timeout is about ten round trips, and an election takes
// two round trips. With a shorter step, distant followers often split their votes.
func stepFor(scale timescale.Scale) time.Duration {
	if time.Duration(scale) <= timescale.Default {
		return candidateStep
	}
	return time.Duration(scale) / 5
}

// electSooner has raft check for a lost leader. Its goroutine ends after that, or when the log is closed.
func (r *router) electSooner(lost leaderInfo) {
	var voters []string
	for _, s := range r.raft.servers() {
		if s.Suffrage == raft.Voter && string(s.ID) != lost.id {
			voters = append(voters, string(s.ID))
		}
	}
	slices.Sort(voters)
	place := slices.Index(voters, r.cfg.ID)
	if place < 0 {
		return
	}
	r.helpers.Go(func() {
		silence := r.cfg.HeartbeatTimeout + time.Duration(place)*stepFor(r.cfg.Scale)
		if !sleep.For(r.ctx, silence) {
			return
		}
		// Raft counts the end of its last disk write as contact with the leader, and that can be after the stream broke.
		if rest := silence - time.Since(r.raft.LastContact()); rest > 0 && !sleep.For(r.ctx, rest) {
			return
		}
		if r.raft.currentLeader() == lost {
			r.raft.checkHeartbeat()
		}
	})
}

// checkHeartbeat has raft compare the time since the last message of the leader with the heartbeat timeout now. Raft does
// that when the timeout becomes shorter, so it is made longer first; the election timeout is never the shorter of the two.
func (r *raftNode) checkHeartbeat() {
	for _, change := range []time.Duration{time.Millisecond, -time.Millisecond} {
		err := r.tune(func(c *raft.ReloadableConfig) {
			c.HeartbeatTimeout += change
			c.ElectionTimeout += change
		})
		if err != nil {
			r.logger.Warn("cannot change raft's timeouts", "error", err)
		}
	}
}

// Hurry makes a follower that knows no leader check its heartbeat timeout now. Tests with long timeouts call it, so that the
// first election of a cluster does not wait for them.
func (l *Log) Hurry() {
	if l.raft.State() == raft.Follower && l.raft.currentLeader().id == "" && len(l.raft.servers()) > 1 {
		l.raft.checkHeartbeat()
	}
}

// electSingleNode makes the only node of a cluster lead at once, and not after a heartbeat timeout.
func (r *raftNode) electSingleNode() {
	if servers := r.servers(); len(servers) == 1 && servers[0].ID == raft.ServerID(r.id) {
		r.checkHeartbeat()
	}
}
