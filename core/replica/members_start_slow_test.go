//go:build slow

package replica

import (
	"fmt"
	"testing"
	"time"
)

func TestFoundersKilledAtEveryWrite(t *testing.T) {
	for _, c := range []struct {
		size          int
		early, absent int // how many members, from the first, have begun the cluster before; how many, from the last, are down
		from, to      int // the victims
	}{
		{size: 2, to: 1}, {size: 3, to: 1}, {size: 3, from: 1, to: 2}, {size: 3, to: 2}, {size: 3, to: 3},
		{size: 3, absent: 1, to: 1}, {size: 3, early: 2, from: 2, to: 3}, {size: 4, to: 2}, {size: 5, to: 3}, {size: 5, absent: 1, to: 2},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			withBackup(t, c.size, func(t *testing.T, r restores) {
				for writes, reached := int32(1), true; reached && !t.Failed(); writes++ {
					t.Log("killed after write", writes)
					r.restoreOn(r.nodes...)
					r.run(r.nodes[:c.early]...)
					reached = r.startAndKill(r.nodes[c.early:c.size-c.absent], writes, r.nodes[c.from:c.to]...)
					r.run(r.nodes[c.size-c.absent:]...)
					r.run(r.nodes[c.from:c.to]...)
					r.expectVoters("saved")
					r.id()
					r.killRunning()
				}
			})
		})
	}
}

// After a day, a forgotten member no longer stops the new cluster. But calls that have begun earlier keep it stopped.
func TestNewClusterYieldsToACallerForADay(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(c *Config) { c.CommitTimeout = time.Second }, func(t *testing.T, c *testNodes) {
		n1, n2, _ := c.grow()
		for _, n := range c.nodes {
			c.kill(n)
		}
		c.wipe(n1)
		c.start(n1)
		n2.cfg.Join = nil
		expect := func(after time.Duration, stops bool) {
			t.Helper()
			pass(after)
			c.start(n2)
			if pass(2 * time.Minute); n1.log.Trouble() == SecondCluster != stops {
				t.Errorf("after %v, n1 has the trouble %q", after, n1.log.Trouble())
			}
			c.kill(n2)
		}
		expect(24*time.Hour-time.Minute, true)
		expect(24*time.Hour+time.Minute, false)
	})
}
