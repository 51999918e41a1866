package coretest

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// Followers often store an entry before the leader's own disk has finished.
func TestBusyLeaderIsNeverBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openScript(t)
		defer s.Close()
		leader := s.leaderOr(0)
		session := sessionAt(s, leader, sdk.Login{Timeout: 30 * time.Second})
		s.processOf(leader).change(func(h *health) { h.slow = [2]time.Duration{20 * time.Millisecond, 20 * time.Millisecond} })
		defer s.Heal()
		ctx, stop := context.WithCancel(t.Context())
		var writer sync.WaitGroup
		defer writer.Wait()
		defer stop()
		writer.Go(func() {
			for ctx.Err() == nil {
				exchange(ctx, session, []sdk.Op{{Kind: sdk.OpGrantLease, TTL: time.Hour.Milliseconds()}})
				time.Sleep(time.Millisecond)
			}
		})
		for range 100 {
			for _, member := range s.Node(leader).MemberStates(ctx) {
				if member.Leads && member.Behind > 0 {
					t.Fatalf("the leader is %d entries behind", member.Behind)
				}
			}
			time.Sleep(100 * time.Microsecond)
		}
	})
}
