package core

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica/membership"
)

// For a moment after its death the followers still name the leader. The survey must not.
func TestDeadLeaderDoesNotLead(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		leader, followers := c.leader()
		n := c.nodes[followers[0]]
		id := c.nodes[leader].cfg.ID
		for _, m := range (&Node{log: &lateLog{log: silentMember{n.log, id}}, store: n.store}).MemberStates(within(t)) {
			if m.ID == id && (m.Leads || m.Problem == "") {
				t.Errorf("%+v", m)
			}
		}
	})
}

// silentMember is a log whose survey gets no answer from one member.
type silentMember struct {
	log
	id string
}

func (l silentMember) Survey(ctx context.Context, within time.Duration) []membership.State {
	states := l.log.Survey(ctx, within)
	for i := range states {
		if states[i].ID == l.id {
			states[i] = membership.State{Member: states[i].Member, Err: syscall.ECONNREFUSED}
		}
	}
	return states
}
