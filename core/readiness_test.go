package core

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// heldEngine loads its first module at once, and each later one when the test sends the outcome.
type heldEngine struct {
	wordEngine
	loads    atomic.Int64
	outcomes chan error
}

func (e *heldEngine) Load(ctx context.Context, m sdk.Module) (v sdk.Validator, err error) {
	if e.loads.Add(1) > 1 {
		select {
		case err = <-e.outcomes:
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	if err != nil {
		return nil, err
	}
	return e.wordEngine.Load(ctx, m)
}

// readiness returns the sorted states of the members.
func (c *client) readiness(rule string, zxid int64) string {
	c.t.Helper()
	reply := c.ask(sdk.Op{Kind: sdk.OpReconfig, Members: new(ReadinessRequest{Rules: []string{rule}, Zxid: zxid}.Reshape())})
	var members []MemberReadiness
	if err := json.Unmarshal(reply.Result.Data, &members); err != nil {
		c.t.Fatal(reply.Code, err)
	}
	var states []string
	for _, m := range members {
		states = append(states, strings.TrimSpace(m.State+" "+m.Rule+" "+m.Error))
	}
	slices.Sort(states)
	return strings.Join(states, ", ")
}

func TestReadinessOfARuleOnEachMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		engine := &heldEngine{outcomes: make(chan error)}
		c := openCluster(t, engine)
		leader, followers := c.leader()
		author := openClient(t, c.nodes[leader], sdk.Login{})
		zxid := author.install("polite", "damn", "/config/**").Zxid
		expect := func(zxid int64, want string) {
			t.Helper()
			await(t, want, func() bool { return author.readiness("polite", zxid) == want })
		}
		expect(zxid, "compiling polite, compiling polite, ready")
		engine.outcomes <- nil
		expect(zxid, "compiling polite, ready, ready")
		engine.outcomes <- errors.New("no room")
		expect(zxid, "failed polite no room, ready, ready")
		c.stop(followers[0])
		expect(zxid+1000, "behind, behind, down")
	})
}

func TestReadinessIsForThoseWhoMayReadTheRule(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.as("ruby").installScript("red:", "polite", "damn", "/apps/red/*")
		for account, want := range map[string]string{"ruby": "ready", "ada": "ready", "bill": "", "": ""} {
			if got := w.as(account).readiness("red:polite", 0); got != want {
				t.Errorf("%q gets %q, want %q", account, got, want)
			}
		}
	})
}
