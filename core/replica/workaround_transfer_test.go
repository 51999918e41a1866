package replica

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// A leader is stopped while the first voter in the member list is down, cut off or halted, and was sent as much of the log
// as the others. The next voter gets the leadership: elections would take an hour here.
func TestStoppedLeaderFindsASuccessor(t *testing.T) {
	t.Parallel()
	for name, harm := range map[string]func(c *testNodes, n *testNode){
		"down":    (*testNodes).kill,
		"cut off": func(c *testNodes, n *testNode) { c.net.Cut(n.cfg.ID, "n5") },
		"halted":  func(_ *testNodes, n *testNode) { n.log.fsm.halt.set(ErrNewerVersion) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 5, nil, func(t *testing.T, c *testNodes) {
				c.makeLeader(c.nodes[4])
				c.nodes[4].propose(t, "a")
				c.same()
				c.endElections()
				harm(c, c.nodes[0])
				c.stop(c.nodes[4])
				pass(time.Second)
				if s := c.nodes[1].log.Status(); s.Role != "leader" {
					t.Errorf("n2 is a %s, and the leader is %q", s.Role, s.Leader)
				}
			})
		})
	}
}

// A leader that is stopped prefers a voter that has nearly all of the log to one that comes first in the member list.
func TestSuccessorHasTheLog(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		c.makeLeader(c.nodes[2])
		c.kill(c.nodes[0])
		for range 100 {
			c.nodes[2].propose(t, "a")
			pass(time.Millisecond)
		}
		c.net.Limit("n1", 1000)
		c.start(c.nodes[0])
		list := c.nodes[2].log.members.Successors(t.Context(), time.Minute)
		if len(list) != 2 || list[0].ID != "n2" {
			t.Errorf("the successors are %v, want n2 and n1", list)
		}
	})
}

// A leader that is removed has the next voter begin an election. The others would begin one only after an hour here.
func TestRemovedLeaderHasASuccessor(t *testing.T) {
	t.Parallel()
	inBubble(t, 4, nil, func(t *testing.T, c *testNodes) {
		c.makeLeader(c.nodes[3])
		c.endElections()
		if _, err := c.nodes[1].log.Remove(soon(t), "n4", 0); err != nil {
			t.Fatal(err)
		}
		pass(time.Second)
		if s := c.nodes[0].log.Status(); s.Role != "leader" {
			t.Errorf("n1 is a %s, and the leader is %q", s.Role, s.Leader)
		}
	})
}

// A leader that is stopped prefers a near voter to a distant voter that comes first in the member list.
func TestSuccessorIsNear(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		c.makeLeader(c.nodes[2])
		c.nodes[2].propose(t, "a")
		c.same()
		c.endElections()
		c.net.Limit("n1", 4000) // unlike Delay, this adds no random time
		if list := c.nodes[2].log.members.Successors(t.Context(), answerTime); len(list) != 2 {
			t.Fatalf("the successors are %v, want both voters", list)
		}
		c.stop(c.nodes[2])
		pass(time.Second)
		if s := c.nodes[1].log.Status(); s.Role != "leader" {
			t.Errorf("n2 is a %s, and the leader is %q", s.Role, s.Leader)
		}
	})
}

// The connections to the successor break while raft transfers the leadership, and the leader tries again.
func TestTransferSurvivesABrokenConnection(t *testing.T) {
	t.Parallel()
	inBubble(t, 2, nil, func(t *testing.T, c *testNodes) {
		c.makeLeader(c.nodes[0])
		c.endElections()
		c.net.SetLatency(10 * time.Millisecond)
		for _, ms := range []time.Duration{5, 45} { // raft sends its request on an idle connection, or dials for 40 ms
			time.AfterFunc(ms*time.Millisecond, func() { c.net.Break("n1", "n2") })
		}
		if err := c.nodes[0].log.raft.transferTo(t.Context(), memberAt("n2", "n2").Server()); err != nil {
			t.Fatal(err)
		}
		if role := c.nodes[1].log.Status().Role; role == "follower" {
			t.Error("n2 has begun no election")
		}
	})
}

// The disk of a leader fails just before a transfer. Raft has ended, and the transfer does not wait for it.
func TestTransferEndsAfterRaftHasEnded(t *testing.T) {
	t.Parallel()
	inBubble(t, 2, nil, func(t *testing.T, c *testNodes) {
		c.makeLeader(c.nodes[0])
		leader := c.nodes[0].log.raft
		leader.end()
		for range 20 { // raft decides at random whether it accepts a transfer
			outcome := make(chan error, 1)
			go func() { outcome <- leader.transferTo(t.Context(), memberAt("n2", "n2").Server()) }()
			select {
			case err := <-outcome:
				if !errors.Is(err, raft.ErrRaftShutdown) {
					t.Fatalf("%v, want ErrRaftShutdown", err)
				}
			case <-time.After(time.Minute):
				t.Fatal("the transfer still waits")
			}
		}
	})
}
