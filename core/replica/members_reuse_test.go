package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica/simnet"
)

// n3 has missed its own removal and that of n2, and counts n2 as a voter. An empty server gets the name n2, and is admitted
// by a leader that cannot send it the log. If it voted for n3, the two would overwrite what n1 has committed alone.
func TestAnEmptyServerElectsNoMemberThatMissedItsRemoval(t *testing.T) {
	t.Parallel()
	for name, way := range map[string]struct{ added, joins bool }{
		"it joins":                      {joins: true},
		"it is added, and joins":        {added: true, joins: true},
		"it is added, and has the list": {added: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
				n1, n2, n3 := c.nodes[0], c.nodes[1], c.nodes[2]
				c.makeLeader(n1)
				n1.propose(t, "committed by all")
				c.settle()
				c.kill(n3)
				for _, n := range []*testNode{n3, n2} {
					if _, err := n1.log.members.Remove(soon(t), n.cfg.ID, 0); err != nil {
						t.Fatal(err)
					}
					c.settle()
				}
				c.kill(n2)
				n1.propose(t, "committed by n1 alone")
				c.wipe(n2)
				c.net.CutDialed("n1", "n2")
				c.net.Cut("n1", "n3")
				if way.added {
					if _, err := n1.log.members.AddObserver(soon(t), memberAt("n2", "n2"), 0); err != nil {
						t.Fatal(err)
					}
				}
				if way.joins {
					n2.cfg.Members, n2.cfg.Join = nil, []string{simnet.Addr("n1")}
				}
				c.start(n3)
				c.start(n2)
				for range 60 {
					if pass(500 * time.Millisecond); n3.log.Status().Role == "leader" {
						t.Fatalf("n3 leads a second cluster:\n%s", c.describe())
					}
				}

				// With the log, n2 votes and leads like any member.
				c.kill(n3)
				c.net.Heal()
				c.settle()
				c.settle()
				c.makeLeader(n2)
				n2.propose(t, "committed by both")
				if got := c.same(); !slices.Equal(got, []string{"committed by all", "committed by n1 alone", "committed by both"}) {
					t.Errorf("the records are %q", got)
				}
			})
		})
	}
}

// A server is admitted, but gets no entry. Started without cluster.join, it begins a new cluster and leads it.
func TestAnAdmittedServerWithoutALogCanRunAlone(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		c.net.CutDialed("n1", "n2")
		n2 := c.joinObserver("n2", c.nodes[0])
		c.kill(n2)
		n2.cfg.Join, n2.cfg.Observer = nil, false
		c.start(n2)
		c.settle()
		n2.propose(t, "alone")
	})
}
