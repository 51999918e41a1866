package core

import (
	"slices"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// submitAll submits operations, and does not wait for their replies.
func (c *client) submitAll(ops ...sdk.Op) {
	c.t.Helper()
	for i := range ops {
		if err := c.Submit(within(c.t), uint64(100+i), &ops[i]); err != nil {
			c.t.Fatal(err)
		}
	}
}

// openRivals returns a cluster in which the spaces "a" and "b" compete.
func openRivals(t *testing.T, rate int, weightOfB int64) *sharedCluster {
	c := openSharedCluster(t, rate, "n1")
	c.addSpace("a", 1)
	c.addSpace("b", weightOfB)
	c.login("b", 0, 0).must(set("/b", "x"))
	c.login("a", 0, 0).must(set("/a", "x"))
	return c
}

// No flood of one team, or of a stranger, holds up the syncs and lease grants of others.
func TestSyncsAndGrantsPassAFlood(t *testing.T) {
	refused := multiOf(slices.Repeat([]sdk.Op{remove("/b/x")}, 500)...)
	for name, flood := range map[string]writeLoad{
		"a team's refused multis":     {"a", nil, 4, 1, refused},
		"a stranger's refused multis": {"", nil, 4, 1, refused},
		"a team's writes outside":     {"a", nil, 4, 1, multiOf(slices.Repeat([]sdk.Op{remove("/x")}, 500)...)},
		"a team's syncs":              {"a", nil, 100, 1, sdk.Op{Kind: sdk.OpSync, Path: "/"}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := openRivals(t, 200, 1)
				c.start(flood)
				letPass(time.Second)
				for _, account := range []string{"b", ""} {
					other := c.login(account, 0, 0)
					for _, op := range []sdk.Op{{Kind: sdk.OpSync, Path: "/"}, {Kind: sdk.OpGrantLease, TTL: 60_000, ACL: sdk.OpenACL()}} {
						start := time.Now()
						if other.must(op); time.Since(start) > 100*time.Millisecond {
							t.Errorf("%v of %q has taken %v", op.Kind, account, time.Since(start))
						}
					}
				}
			})
		})
	}
}

// A team pays for its refused writes in its own space. Who only reads a space cannot spend its share.
func TestWhoPaysForARefusedWrite(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openRivals(t, testShareRate, 1)
		grants := []access.Grant{{Path: "/a", Perms: access.Perms(sdk.PermRead)}}
		c.manage(access.Request{Do: access.AddRole, Name: "a.viewer", Grants: grants})
		c.manage(access.Request{Do: access.AddAccount, Name: "viewer", Roles: []string{"a.viewer"}})
		token, hash := access.NewToken()
		c.manage(access.Request{Do: access.AddToken, Name: "viewer", TokenHash: hash})
		c.tokens["viewer"] = token
		for account, want := range map[string]int64{"a": 1, "viewer": 0, "": 0} {
			a, b := c.use("a").Writes, c.use("b").Writes
			c.login(account, 0, 0).ask(set("/b", "x"))
			if a, b = c.use("a").Writes-a, c.use("b").Writes-b; a != want || b != 0 {
				t.Errorf("for %q the spaces count %d and %d writes", account, a, b)
			}
		}
	})
}

// A light space pipelines writes that are each worth many seconds of its share. The ping behind them is soon read.
func TestPingBehindLargeWrites(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openRivals(t, testShareRate, 100)
		c.start(writeLoad{"b", nil, 4, 32, set("/b", "x")})
		letPass(time.Second)
		light, large, start := c.login("a", 0, 0), setSized("/a", 100<<10), time.Now()
		if light.submitAll(large, large, large, large, sdk.Op{Kind: sdk.OpPing}); time.Since(start) > 3*time.Second {
			t.Errorf("the ping was read after %v", time.Since(start))
		}
	})
}

// A space gets one such write a second, however many sessions it has.
func TestSessionsDoNotMultiplyLargeWrites(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openRivals(t, 100, 100)
		rates := c.rates(4*time.Second, writeLoad{"b", nil, 4, 8, set("/b", "x")}, writeLoad{"a", nil, 30, 3, setSized("/a", 20<<10)})
		if rates[1] < 0.5 || rates[1] > 1.25 {
			t.Errorf("%.2f large writes a second", rates[1])
		}
		checkNear(t, "the other's rate", rates[0], 100)
	})
}

// A multi that repeats the delete of the session's own ephemeral node waits like any other write, unless it is small.
func TestOnlySmallMultisReleaseLocks(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openRivals(t, 10, 1)
		holder, lock := c.login("a", 0, 0), create("/a/lock", "")
		lock.Mode = sdk.ModeEphemeral
		holder.must(lock)
		for deletes, waits := range map[int]bool{8: false, 9: true} {
			holder.must(setSized("/a", 40<<10))
			start := time.Now()
			holder.ask(multiOf(slices.Repeat([]sdk.Op{remove("/a/lock")}, deletes)...))
			if took := time.Since(start); took > 100*time.Millisecond != waits {
				t.Errorf("%d deletes have taken %v", deletes, took)
			}
		}
	})
}
