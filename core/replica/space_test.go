package replica

import (
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// checkSpace wants every running node to say the same about the space in the cluster.
func (c *testNodes) checkSpace(low bool) {
	c.t.Helper()
	c.settle() // each node has measured and reported several times
	for _, n := range c.running() {
		if got := n.log.LowSpace(); got != low {
			c.t.Errorf("%s: little space %v, want %v", n.cfg.ID, got, low)
		}
	}
}

// A voter that cannot pause reports little space. All nodes know that, also under the next leader, until it has enough.
func TestReportOfLittleSpaceConcernsAll(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(c *Config) { c.LowSpace = 1 }, func(t *testing.T, c *testNodes) {
		c.checkSpace(false)
		leader, followers := c.leader()
		full := followers[0]
		restart := func(low bool) {
			c.stop(full)
			full.cfg.OtherShortage = func() bool { return low }
			c.start(full)
		}
		restart(true)
		c.checkSpace(true)
		if leader.log.Status().LowSpace {
			t.Error("the leader takes the space of another node for its own")
		}
		c.stop(leader)
		c.checkSpace(true)
		c.start(leader)
		restart(false)
		c.checkSpace(false)
	})
}

// Only voters count, and only for a while after their last report.
func TestWhoseSpaceCounts(t *testing.T) {
	var s space
	now := time.Now()
	members := []cluster.Member{{ID: "voter"}, {ID: "observer", Observer: true}}
	for _, step := range []struct {
		id            string
		low           bool
		after         time.Duration // from the report to the question
		changed, want bool
	}{
		{"voter", false, 0, false, false},
		{"observer", true, 0, true, false},
		{"removed", true, 0, true, false},
		{"voter", true, 0, true, true},
		{"voter", true, reportExpires - 1, false, true},
		{"voter", true, reportExpires, false, false},
		{"voter", false, 0, true, false},
	} {
		changed := s.note(step.id, step.low, now)
		if got := s.isAnyVoterLow(members, now.Add(step.after)); got != step.want || changed != step.changed {
			t.Errorf("%+v: changed %v, any voter low %v", step, changed, got)
		}
	}
}
