package replica

import (
	"testing"
	"time"
)

// The logs have no warning about members that were stopped on purpose, whether they led or followed, and however long they
// are away. Once a member is back, its death is a warning again.
func TestStopOnPurposeIsNoWarning(t *testing.T) {
	t.Parallel()
	var logged logOutput
	inBubble(t, 3, logged.to, func(t *testing.T, c *testNodes) {
		c.same()
		c.leader()
		warnings := func() int { return logged.count("level=WARN") + logged.count("level=ERROR") }
		early := warnings() // of the first election, in which several members may be candidates
		for _, follows := range []bool{true, false} {
			n, followers := c.leader()
			if follows {
				n = followers[0]
			}
			before := logged.count("a member stops")
			c.stop(n)
			<-time.After(time.Minute)
			if got := logged.count("a member stops") - before; got != 2 {
				t.Errorf("%d members say that another one stops, want 2", got)
			}
			c.start(n)
			c.same()
		}
		if n := warnings() - early; n != 0 {
			t.Errorf("%d warnings:\n%s", n, logged.text.String())
		}
		_, followers := c.leader()
		c.kill(followers[0])
		<-time.After(time.Minute)
		if warnings() == early {
			t.Error("no warning about a member that has died")
		}
	})
}
