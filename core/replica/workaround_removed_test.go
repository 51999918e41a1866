package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// The leader of two voters removes itself. It writes the member list, and loses its leadership before the other voter has
// the list. It is elected once more and commits the list, and the other voter then leads alone.
func TestLeaderOfTwoFinishesItsOwnRemoval(t *testing.T) {
	t.Parallel()
	for name, restart := range map[string]bool{"after a partition": false, "after a restart": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 2, nil, func(t *testing.T, c *testNodes) {
				old, followers := c.leader()
				other := followers[0]
				old.propose(t, "one")
				c.same()
				c.net.Cut("n1", "n2")
				if err := old.log.raft.RemoveServer(raft.ServerID(old.cfg.ID), 0, 0).Error(); err == nil {
					t.Fatal("the removal was committed without the other voter")
				}
				if restart {
					c.kill(old)
					c.start(old)
				}
				c.net.Break("n1", "n2")
				c.net.Heal()
				pass(30 * time.Second)
				if leader, _ := c.leader(); leader != other {
					t.Fatalf("%s leads, want %s", leader.cfg.ID, other.cfg.ID)
				}
				c.kill(old)
				other.propose(t, "two")
				if got := c.same(); !slices.Equal(got, []string{"one", "two"}) {
					t.Errorf("records %q", got)
				}
			})
		})
	}
}
