package core

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica/simnet"
	"github.com/grove-coordination/grove/sdk"
)

func moveLeaderOp(to string) sdk.Op {
	return sdk.Op{Kind: sdk.OpReconfig, Members: &sdk.Reshape{Members: "leader=" + to}}
}

// The operator's member is in turn a bystander, the successor, and the leader. Clients write at all members meanwhile.
func TestMoveLeaderThroughAnyMember(t *testing.T) {
	for through, name := range []string{"bystander", "successor", "leader"} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				network, _ := networks.Load(t)
				network.(*simnet.Network).SetLatency(20 * time.Millisecond)
				audit := new(auditLog)
				c := openClusterWith(t, Config{ElectionTimeout: time.Second, Audit: audit.add})
				leader, followers := c.leader()
				all, to := []int{followers[0], followers[1], leader}, c.list[followers[1]].ID
				n, operator := c.nodes[all[through]], c.bossAt(all[through])
				term := n.leadership.LeaderTerm()
				openClient(t, n, sdk.Login{}).ask(moveLeaderOp(to))
				audit.expect(t, fmt.Sprintf("anybody: moveLeader %s: failed %d", to, sdk.CodeNoAuth))
				writeThrough(t, c, all, time.Second, func() {
					for range 2 { // the second request changes nothing
						failure := operator.ask(moveLeaderOp(to)).Result.Data
						if now := n.log.Status().Leader; len(failure) > 0 || now != to || n.leadership.LeaderTerm() != term+1 {
							t.Errorf("%q leads, want %s after one election; the reply is %q", now, to, failure)
						}
						audit.expect(t, "boss: moveLeader "+to+": done")
					}
				})
			})
		})
	}
}

func TestMoveLeaderRefusesAnUnfitMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		audit := new(auditLog)
		c := openClusterWith(t, Config{Audit: audit.add})
		leader, followers := c.leader()
		operator, unfit := c.bossAt(followers[0]), c.list[followers[1]]
		term := c.nodes[leader].leadership.OwnTerm()
		refused := func(to, want string) {
			t.Helper()
			got := string(operator.ask(moveLeaderOp(to)).Result.Data)
			if now := c.nodes[leader].leadership.OwnTerm(); !strings.Contains(got, want) || now != term {
				t.Errorf("got %q in term %d, want %q in term %d", got, now, want, term)
			}
			audit.expect(t, "boss: moveLeader "+to+": failed 0")
		}
		refused("n9", `"n9" is not a member`)
		refused("", `"" is not a member`)

		network, _ := networks.Load(t)
		from, _, _ := strings.Cut(unfit.Addr, ":")
		to, _, _ := strings.Cut(c.list[leader].Addr, ":")
		network.(*simnet.Network).CutDialed(from, to) // the member answers, but cannot sync
		refused(unfit.ID, unfit.ID+" lags behind the leader")
		network.(*simnet.Network).Heal()

		c.stop(followers[1])
		refused(unfit.ID, unfit.ID+" does not answer")
	})
}
