package core

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/history"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/sdk"
)

const (
	teamQuota  = "/zookeeper/quota/team"
	teamLimits = teamQuota + "/zookeeper_limits"
	teamStats  = teamQuota + "/zookeeper_stats"
)

// setQuota creates /team, and gives it a quota with the requests of zkCli.sh.
func (c *client) setQuota(limits string) {
	c.t.Helper()
	for _, op := range []sdk.Op{create("/team", ""), create(teamQuota, ""), create(teamLimits, limits), create(teamStats, "")} {
		c.must(op)
	}
}

// outcome returns the code of a write, which for a multi is that of its failed operation.
func (c *client) outcome(op sdk.Op) sdk.Code {
	c.t.Helper()
	m := c.ask(op)
	if i := slices.IndexFunc(m.Result.Multi, func(r sdk.OpResult) bool { return r.Code != sdk.OK }); i >= 0 {
		return m.Result.Multi[i].Code
	}
	return m.Code
}

// liftingWrites returns writes that change the quota of /team or its setting, in an order in which each can succeed.
func liftingWrites() []sdk.Op {
	remove := func(path string) sdk.Op { return sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion} }
	take := func(path string) sdk.Op {
		return sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: private, Version: sdk.AnyVersion}
	}
	return []sdk.Op{
		set(teamLimits, "count=-1,bytes=-1"), set(teamStats, "count=0,bytes=0"), take(teamLimits), take(teamQuota),
		create(teamQuota+"/below", ""), create("/grove/settings/quota", "soft"), remove(teamStats),
		{Kind: sdk.OpMulti, Ops: []sdk.Op{create("/team/a", ""), remove(teamLimits)}},
	}
}

// A superuser sets a quota. However the root is protected, the team cannot lift the quota, and the superuser can.
func TestTeamCannotLiftItsQuota(t *testing.T) {
	readOnly := []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone}}
	for _, closed := range []string{"by the server", "/", "/zookeeper/quota", "nothing"} {
		t.Run(closed, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				n := openNode(t, Config{ID: "n1", Super: []sdk.Identity{boss}, CloseRoot: closed == "by the server"})
				awaitLevel(t, n)
				operator, team := openClient(t, n, sdk.Login{}).asBoss(), openClient(t, n, ann)
				operator.ask(create("/grove", "")) // it may exist
				operator.must(create("/grove/settings", ""))
				if closed[0] == '/' {
					operator.must(sdk.Op{Kind: sdk.OpSetACL, Path: closed, ACL: readOnly, Version: sdk.AnyVersion})
				}
				operator.setQuota("byteHardLimit=3")
				for _, op := range liftingWrites() {
					if code := team.outcome(op); code != sdk.CodeNoAuth {
						t.Errorf("%v %s: %v", op.Kind, op.Path, code)
					}
				}
				for _, op := range []sdk.Op{{Kind: sdk.OpDeleteTree, Path: teamQuota}, {Kind: sdk.OpPut, Path: teamLimits}} {
					if team.outcome(op) == sdk.OK {
						t.Errorf("%v succeeds", op.Kind)
					}
				}
				if code := team.outcome(set("/team", "four")); code != sdk.CodeQuotaExceeded {
					t.Errorf("a write beyond the quota: %v", code)
				}
				for _, op := range liftingWrites() {
					if code := operator.outcome(op); code != sdk.OK {
						t.Errorf("the superuser's %v %s: %v", op.Kind, op.Path, code)
					}
				}
			})
		})
	}
}

// Without a superuser every client changes quotas, as in ZooKeeper. With one, the ACL of /zookeeper/quota can name others.
func TestWhoElseChangesQuotas(t *testing.T) {
	for _, delegated := range []bool{false, true} {
		simulate(t, func(t *testing.T) {
			cfg := Config{ID: "n1"}
			if delegated {
				cfg.Super, cfg.CloseRoot = []sdk.Identity{boss}, true
			}
			n := openNode(t, cfg)
			awaitLevel(t, n)
			operator := openClient(t, n, sdk.Login{}).asBoss()
			operator.setQuota("byteHardLimit=3")
			operator.ask(create("/grove", "")) // it may exist
			operator.must(create("/grove/settings", ""))
			if delegated {
				operator.must(sdk.Op{Kind: sdk.OpSetACL, Path: "/zookeeper/quota", ACL: private, Version: sdk.AnyVersion})
			}
			other := openClient(t, n, ann)
			for _, op := range liftingWrites() {
				if code := other.outcome(op); code != sdk.OK {
					t.Errorf("delegated %v: %v %s: %v", delegated, op.Kind, op.Path, code)
				}
			}
		})
	}
}

func setACLOf(path string, acl ...sdk.ACL) sdk.Op {
	return sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: acl, Version: sdk.AnyVersion}
}

// The root is not closed, and the team prepares the tree before a superuser sets its quota. The quota holds all the same.
func TestTeamCannotPrepareToLiftItsQuota(t *testing.T) {
	anyone := func(perms sdk.Perm) sdk.ACL { return sdk.ACL{Perms: sdk.PermRead | perms, Identity: sdk.Anyone} }
	for name, preparation := range map[string][]sdk.Op{
		"root cdr":    {setACLOf("/", anyone(sdk.PermCreate|sdk.PermDelete))},
		"root ra":     {setACLOf("/", anyone(sdk.PermAdmin))},
		"root cr":     {{Kind: sdk.OpCreate, Path: teamQuota, ACL: private}, setACLOf("/", anyone(sdk.PermCreate))},
		"own root":    {setACLOf("/", private...)},
		"open parent": {create(teamQuota, "")},
		"own quotas":  {setACLOf("/zookeeper/quota", private...)},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				n := openNode(t, Config{ID: "n1", Super: []sdk.Identity{boss}})
				awaitLevel(t, n)
				operator, team := openClient(t, n, sdk.Login{}).asBoss(), openClient(t, n, ann)
				operator.ask(create("/grove", "")) // it may exist
				operator.must(create("/grove/settings", ""))
				operator.must(create("/team", ""))
				for _, op := range preparation {
					team.must(op)
				}
				soft := create("/grove/settings/quota", "soft")
				if code := team.outcome(soft); code != sdk.CodeNoAuth {
					t.Errorf("the setting, before there is a quota: %v", code)
				}
				operator.ask(create(teamQuota, "")) // it may exist
				operator.must(create(teamLimits, "byteHardLimit=3"))
				operator.must(create(teamStats, ""))
				remove := sdk.Op{Kind: sdk.OpDelete, Path: teamLimits, Version: sdk.AnyVersion}
				for _, op := range []sdk.Op{
					soft, set(teamLimits, ""), setACLOf(teamLimits, private...), remove, {Kind: sdk.OpMulti, Ops: []sdk.Op{remove}},
					{Kind: sdk.OpDelete, Path: teamStats, Version: sdk.AnyVersion},
				} {
					if code := team.outcome(op); code != sdk.CodeNoAuth {
						t.Errorf("%v %s: %v", op.Kind, op.Path, code)
					}
				}
				if code := team.outcome(set("/team", "four")); code != sdk.CodeQuotaExceeded {
					t.Errorf("a write beyond the quota: %v", code)
				}
				operator.must(soft)
				operator.must(remove)
			})
		})
	}
}

// Without a superuser the parent alone decides about a delete, as in ZooKeeper. Otherwise nobody could delete this quota.
func TestReadOnlyQuotaWithoutSuperuser(t *testing.T) {
	for _, cfg := range []Config{
		{ID: "n1"},
		{ID: "n1", IsSuper: func(sdk.Identity) bool { return false }, HasSuper: func() bool { return false }},
	} {
		simulate(t, func(t *testing.T) {
			n := openNode(t, cfg)
			awaitLevel(t, n)
			c := openClient(t, n, ann)
			c.setQuota("byteHardLimit=3")
			c.must(setACLOf(teamLimits, sdk.ACL{Perms: sdk.PermRead, Identity: sdk.Anyone}))
			c.must(sdk.Op{Kind: sdk.OpDelete, Path: teamLimits, Version: sdk.AnyVersion})
		})
	}
}

func TestTotalNeedsItsLevel(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{})
		n.store.Update(func(m *fsm.Machine) { m.Level = 3 })
		c.setQuota("byteHardLimit=3")
		if r := c.ask(set(teamLimits, "totalHardLimit=9")).Result.Refusal; r == nil || !strings.Contains(r.Reason, "needs feature level 4") {
			t.Errorf("the refusal is %v", r)
		}
	})
}

// A team that deletes its nodes again stays within its quota. Their names and ACLs must not pile up in the history.
func TestHistoryCountsNamesAndACLs(t *testing.T) {
	long := strings.Repeat("n", 5000)
	longACL := []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "sasl", ID: long}}}
	for name, op := range map[string]sdk.Op{"name": create("/team/"+long, ""), "ACL": {Kind: sdk.OpCreate, Path: "/team/a", ACL: longACL}} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				n := openNode(t, Config{ID: "n1", Super: []sdk.Identity{boss}})
				awaitLevel(t, n)
				c := openClient(t, n, sdk.Login{}).asBoss()
				for _, path := range []string{"/team", sdk.GroveRoot, history.Root, history.PoliciesRoot} {
					c.must(create(path, ""))
				}
				c.must(create(history.PolicyPath("/team"), `{"keep":5,"bytes":12000}`))
				for i := range 10 {
					path := fmt.Sprint(op.Path, i)
					c.must(sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: op.ACL})
					c.must(sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion})
				}
				if paths := c.must(get(history.EntriesRoot)).Result.Stat.NumChildren; paths != 1 {
					t.Errorf("the history has %d paths, and room for one", paths)
				}
			})
		})
	}
}
