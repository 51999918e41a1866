package replica

import (
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica/disk/disktest"
)

// The leader dies while the followers write its last entry. Raft takes the end of that write for the last contact. A new
// leader is elected one heartbeat timeout later all the same, and not at raft's next random check.
func TestLeaderThatDiesDuringAWriteIsReplacedSoon(t *testing.T) {
	t.Parallel()
	late := 0
	for range 8 {
		inBubble(t, 3, func(c *Config) { c.Disk = disktest.New() }, func(t *testing.T, c *testNodes) {
			leader, followers := c.nodes[0], c.nodes[1:]
			c.makeLeader(leader)
			leader.proposeInTurn(t, "a", "a")
			for _, n := range followers {
				n.cfg.Disk.(*disktest.Disk).Slow(5 * time.Millisecond)
			}
			leader.propose(t, "b")
			pass(time.Millisecond)
			leader.log.raft.end() // or closing the log would wait for the commit
			c.kill(leader)
			pass(followers[0].log.cfg.HeartbeatTimeout + 4*candidateStep)
			if followers[0].log.Status().Role != "leader" && followers[1].log.Status().Role != "leader" {
				late++
			}
		})
	}
	if late > 2 { // raft's own checks can split a vote
		t.Errorf("%d of 8 clusters had no leader in time", late)
	}
}

// Only the follower that campaigns first has the last entry of the leader. The other follower refuses it a pre-vote,
// because it still has a leader, and cannot win itself. The first follower leads before raft begins its next election.
func TestFirstCandidateWithTheLongerLogIsElectedSoon(t *testing.T) {
	t.Parallel()
	for range 4 { // raft's own checks can reverse the order of the candidates
		inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
			first, second, leader := c.nodes[0], c.nodes[1], c.nodes[2]
			c.makeLeader(leader)
			c.net.Cut(leader.cfg.ID, second.cfg.ID)
			leader.proposeInTurn(t, "a")
			c.kill(leader)
			c.net.Heal()
			pass(2*first.log.cfg.HeartbeatTimeout - 4*candidateStep)
			if first.log.Status().Role != "leader" {
				t.Errorf("the follower with the longer log does not lead:\n%s", c.describe())
			}
		})
	}
}
