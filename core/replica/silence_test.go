package replica

import (
	"math/rand/v2"
	"testing"
	"time"
)

// oneMegabit is a line of 1 Mbit/s, in bytes per second.
const oneMegabit = 125_000

// leaveBehind kills a follower, and has the others write a snapshot of 3 MB that replaces their logs.
func leaveBehind(t *testing.T, c *testNodes) (leader, other, away *testNode) {
	leader, followers := c.leader()
	c.kill(followers[1])
	fillWithNoise(t, leader)
	c.settle()
	must(t, leader.log.Snapshot())
	must(t, followers[0].log.Snapshot())
	return leader, followers[0], followers[1]
}

// fillWithNoise writes ten records that a snapshot cannot compress.
func fillWithNoise(t *testing.T, leader *testNode) {
	random, record := rand.NewChaCha8([32]byte{}), make([]byte, 300<<10)
	for range 10 {
		_, _ = random.Read(record)
		leader.proposeInTurn(t, string(record))
	}
}

// The leader falls silent while it sends a snapshot. The receiver says that it has no leader, and elects the third voter.
func TestMajorityWritesAfterTheSenderOfASnapshotFallsSilent(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, keepNoLog, func(t *testing.T, c *testNodes) {
		leader, other, away := leaveBehind(t, c)
		c.net.Limit(away.cfg.ID, oneMegabit)
		c.start(away)
		pass(5 * time.Second)
		c.net.Heal()
		c.net.Pause(leader.cfg.ID)
		pass(3 * time.Second)
		if got := away.log.Trouble(); got != NoQuorum {
			t.Errorf("three seconds after the last heartbeat, the receiver reports %q", got)
		}
		pass(6 * time.Second)
		other.propose(t, "later")
		if pass(time.Second); len(away.state()) != 11 {
			t.Errorf("ten seconds after the leader fell silent, the receiver has %d of 11 records", len(away.state()))
		}
	})
}

// A snapshot takes 25 s at 1 Mbit/s, and the line fails for 3 s in between. The leader need not begin again.
func TestSlowSnapshotArrivesAtTheFirstAttempt(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, keepNoLog, func(t *testing.T, c *testNodes) {
		_, _, away := leaveBehind(t, c)
		c.net.Limit(away.cfg.ID, oneMegabit)
		c.start(away)
		pass(15 * time.Second)
		c.net.Pause(away.cfg.ID)
		pass(3 * time.Second)
		c.net.Resume(away.cfg.ID)
		if pass(15 * time.Second); len(away.state()) != 10 {
			t.Errorf("the follower has %d of 10 records", len(away.state()))
		}
	})
}

// A node with a wrong state asks the leader for a snapshot, and the leader falls silent. The node asks the next leader.
func TestCopyOfTheStateOutlivesASilentLeader(t *testing.T) {
	t.Parallel()
	for name, silence := range map[string]func(c *testNodes, leader string){
		"before the snapshot": func(c *testNodes, leader string) { c.net.Pause(leader) },
		"within the snapshot": func(c *testNodes, _ string) {
			c.net.PauseWithin(func(_ string, data []byte) int { return len(data) - 16<<10 })
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
				leader, followers := c.leader()
				wrong := followers[0]
				fillWithNoise(t, leader)
				c.settle()
				read(leader.testMachine, func() int { leader.onSave = func() { silence(c, leader.cfg.ID) }; return 0 })
				read(wrong.testMachine, func() int { wrong.records[0], wrong.halt = "damaged", ErrStateDiffers; return 0 })
				leader.propose(t, "check")
				if pass(10 * time.Second); wrong.state()[0] == "damaged" {
					t.Errorf("the node has not replaced its state: %v", wrong.log.Status().Halted)
				}
				if next, _ := c.leader(); next == leader {
					t.Error("the leader has not fallen silent")
				}
			})
		})
	}
}
