package replica

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// The members wake every 100 ms in any case. Heartbeats share that wakeup, and no pause between them is longer than raft's.
func TestHeartbeatsShareTheWakeupOfIdleMembers(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		pass(10 * time.Second)
		contacts, gap := &leader.log.transport.Contacts, min(leader.log.cfg.HeartbeatTimeout/5, watchInterval)
		for range 100 {
			pass(sleep.ToNext(gap) + gap - time.Millisecond)
			after := contacts.Of(raft.ServerID(followers[0].cfg.ID)).Sent.Sub(time.Now().Truncate(gap))
			if after < 0 || after > 5*time.Millisecond { // the heartbeat for a report follows that report's way to the leader
				t.Fatalf("the last heartbeat was sent %v after the wakeup", after)
			}
		}
	})
}

// The reports of the machine come at the moments at which the log would send its own.
func TestTheLogSendsNoReportBesideThoseOfTheMachine(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		_, followers := c.leader()
		log := followers[0].log
		for round := range 10 {
			pass(sleep.ToNext(reportInterval) + time.Millisecond)
			if confirmed, _ := log.reporter.times(); round > 0 && time.Since(confirmed) < reportInterval {
				t.Fatalf("the log has sent a report %v ago", time.Since(confirmed))
			}
			if err := log.Confirm(t.Context(), nil); err != nil {
				t.Fatal(err)
			}
		}
		pass(2 * reportInterval)
		if confirmed, _ := log.reporter.times(); time.Since(confirmed) >= reportInterval {
			t.Errorf("after the machine's last report, the log has sent none for %v", time.Since(confirmed))
		}
	})
}
