package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica/membership"
)

// The address of a dead member leads to a follower, or to the leader. Then two more members die. The two of five that are
// left commit nothing. Until then the leader stays, and names the cause.
func TestMemberAtTwoAddressesCountsOnce(t *testing.T) {
	t.Parallel()
	for _, reached := range []string{"follower", "leader"} {
		t.Run(reached, func(t *testing.T) {
			inBubble(t, 5, nil, func(t *testing.T, c *testNodes) {
				leader, followers := c.leader()
				dead, alive := followers[0], map[string]*testNode{"follower": followers[1], "leader": leader}[reached]
				term := leader.log.Status().Term
				c.kill(dead)
				c.net.Redirect(dead.cfg.ID, alive.cfg.ID)
				c.settle()
				if now := leader.log.Status().Term; now != term {
					t.Fatalf("the term went from %d to %d", term, now)
				}
				states := leader.log.Survey(t.Context(), time.Second)
				state := states[slices.IndexFunc(states, func(s membership.State) bool { return s.ID == dead.cfg.ID })]
				if want := "the address " + state.Addr + " leads to " + alive.cfg.ID + ", and not to " + state.ID; state.Err == nil || state.Err.Error() != want {
					t.Errorf("the survey says %v, want %q", state.Err, want)
				}
				c.kill(followers[2])
				c.kill(followers[3])
				leader.propose(t, "two of five")
				if got := c.same(); len(got) > 0 {
					t.Errorf("records %q, want none", got)
				}
			})
		})
	}
}

// Two of five members are left, and the addresses of the dead ones lead to them. Neither wins an election.
func TestVoterAtTwoAddressesVotesOnce(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		term := leader.log.Status().Term
		for i, dead := range []*testNode{leader, followers[0], followers[1]} {
			c.kill(dead)
			c.net.Redirect(dead.cfg.ID, followers[2+i%2].cfg.ID)
		}
		c.settle()
		for _, n := range c.running() {
			if s := n.log.Status(); s.Leader != "" || s.Term != term {
				t.Errorf("%s has the leader %q in term %d, want none in term %d", s.ID, s.Leader, s.Term, term)
			}
		}
	})
}
