package core

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/internal/grace"
	"github.com/grove-coordination/grove/sdk"
)

// A silent session and a lease outlast a crowd at any member, but not one that never leaves.
func TestGraceWhileAMemberTurnsClientsAway(t *testing.T) {
	const timeout = 10 * time.Second
	for name, test := range map[string]struct {
		atLeader    bool
		crowd, ends time.Duration
	}{
		"no crowd":      {false, 0, timeout},
		"at the leader": {true, 20 * time.Second, 25 * time.Second},
		"at a follower": {false, 20 * time.Second, 25 * time.Second},
		"for ever":      {false, time.Hour, timeout + grace.Max},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				listeners, list := members(t, "n1", "n2", "n3")
				c := &testCluster{t: t, list: list}
				var until [3]atomic.Int64
				for i, m := range list {
					c.nodes = append(c.nodes, openQuiet(t, Config{
						ID: m.ID, Dir: t.TempDir(), Members: list, PeerListener: listeners[i],
						LastCrowded: func() time.Time { return time.UnixMilli(min(time.Now().UnixMilli(), until[i].Load())) },
					}))
					defer c.nodes[i].Close()
				}
				leader, followers := c.leader()
				n, crowded := c.nodes[leader], followers[0]
				if test.atLeader {
					crowded = leader
				}
				awaitLevel(t, n)
				silent := openClient(t, n, sdk.Login{Timeout: timeout})
				silent.must(sdk.Op{Kind: sdk.OpCreate, Path: "/session", Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
				silent.must(sdk.Op{Kind: sdk.OpPut, Path: "/lease", Lease: silent.grantLease(timeout)})
				began := time.Now()
				until[crowded].Store(began.Add(test.crowd).UnixMilli())

				time.Sleep(test.ends - time.Second)
				for _, want := range []sdk.Code{sdk.OK, sdk.CodeNoNode} {
					reader := openClient(t, n, sdk.Login{})
					for _, path := range []string{"/session", "/lease"} {
						if got := reader.ask(get(path)).Code; got != want {
							t.Errorf("%s after %v: %v, want %v", path, time.Since(began), got, want)
						}
					}
					time.Sleep(2500 * time.Millisecond)
				}
			})
		})
	}
}
