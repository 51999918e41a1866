package coretest

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/session/grace"
	"github.com/grove-coordination/grove/sdk"
)

// A silent session and a lease outlast a crowd that reconnects at any member. Overload alone does not delay their expiry.
func TestGraceWhileClientsReconnect(t *testing.T) {
	const lasts, crowd, afterCrowd = 10 * time.Second, 20 * time.Second, 25 * time.Second
	nothing := func(*script, int) {}
	crash := func(s *script, follower int) { s.Crash(follower) }
	resume := func(times int) func(*script, int) {
		return func(s *script, follower int) {
			info := sessionAt(s, follower, sdk.Login{}).Info()
			for range times {
				sessionAt(s, follower, sdk.Login{SessionID: info.ID, Password: info.Password[:]})
			}
		}
	}
	for name, test := range map[string]struct {
		event       func(s *script, follower int)
		atLeader    bool
		crowd, ends time.Duration
	}{
		"overload of the leader": {nothing, true, time.Hour, lasts},
		"overload of a follower": {nothing, false, time.Hour, lasts},
		"a few clients move":     {resume(10), true, time.Hour, lasts},
		"no crowd":               {crash, false, 0, lasts},
		"crowd at the leader":    {crash, true, crowd, afterCrowd},
		"crowd at a follower":    {crash, false, crowd, afterCrowd},
		"endless crowd":          {crash, false, time.Hour, grace.Max},
		"a proxy restarts":       {resume(100), true, crowd, afterCrowd},
		"a follower is silent":   {func(s *script, follower int) { s.separate(s.Cut, follower) }, true, crowd, afterCrowd},
		"an election": {func(s *script, _ int) {
			s.Crash(s.leaderOr(0))
			time.Sleep(3 * time.Second)
		}, true, crowd, afterCrowd},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				until := make(map[string]*atomic.Int64)
				s := openScript(t, func(cfg *core.Config) {
					end := new(atomic.Int64)
					until[cfg.ID] = end
					cfg.LastCrowded = func() time.Time { return time.UnixMilli(min(time.Now().UnixMilli(), end.Load())) }
				})
				defer s.Close()
				followers := s.others(s.leaderOr(0))
				s.mustDo(create("/data"))
				test.event(s, followers[1])
				leader, crowded := leading(t, s.Cluster), followers[0]
				if test.atLeader {
					crowded = leader
				}
				silent := sessionAt(s, leader, sdk.Login{Timeout: lasts})
				mustCall(t, silent, sdk.Op{Kind: sdk.OpCreate, Path: "/session", Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
				mustCall(t, silent, sdk.Op{Kind: sdk.OpPut, Path: "/lease", Lease: grantLease(t, silent, lasts)})
				began := time.Now()
				until[s.Name(crowded)].Store(began.Add(test.crowd).UnixMilli())

				time.Sleep(test.ends - time.Second)
				for _, want := range []sdk.Code{sdk.OK, sdk.CodeNoNode} {
					reader := sessionAt(s, leader, sdk.Login{})
					for _, path := range []string{"/session", "/lease"} {
						got := exchange(t.Context(), reader, []sdk.Op{{Kind: sdk.OpExists, Path: path}})[0].Code
						if got != want {
							t.Errorf("%s after %v: %v, want %v", path, time.Since(began), got, want)
						}
					}
					time.Sleep(2500 * time.Millisecond)
				}
			})
		})
	}
}
