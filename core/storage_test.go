package core

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

var tenKB = strings.Repeat("x", 10_000)

// openTeamsInOneMiB opens the teams on a server whose reserve is in place.
func openTeamsInOneMiB(t *testing.T) *teams {
	w := openTeamsOn(t, Config{ID: "n1", Engine: new(wordEngine), Memory: roomFor(1 << 20)})
	time.Sleep(time.Second)
	return w
}

func (w *teams) storedBy(space string, resource usage.Resource) usage.Use {
	for _, use := range Uses(w.node) {
		if use.Resource == resource && use.Space == space {
			return use
		}
	}
	return usage.Use{}
}

func (c *client) countsEntries(path string, want int32) {
	c.t.Helper()
	if got := c.ask(get(history.EntriesPath(path))).Result.Stat.NumChildren; got != want {
		c.t.Errorf("%s has %d entries, want %d", path, got, want)
	}
}

// exhaust makes writes until one fails, which must be for the reserve of an owner.
func (c *client) exhaust(owner string, write func(i int) sdk.Op) {
	c.t.Helper()
	for i := range 1000 {
		m := c.ask(write(i))
		if r := m.Result.Refusal; m.Code != sdk.OK || r != nil {
			if r == nil || r.Code != sdk.CodeQuotaExceeded || !strings.Contains(r.Reason, owner+" may store") {
				c.t.Errorf("write %d for %s: %v, %v", i, owner, m.Code, r)
			}
			return
		}
	}
	c.t.Errorf("nothing stops %s", owner)
}

func createsOfTenKB(prefix string) func(int) sdk.Op {
	return func(i int) sdk.Op { return create(fmt.Sprint(prefix, i), tenKB) }
}

// The policies of the team and one above it share one quota, and the history of deleted nodes counts.
func TestAllHistoryOfASpaceHasOneQuota(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.do(access.Request{Do: access.ChangeSpace, Name: "red", MaxBytes: new(int64(50_000))})
		ruby := w.as("ruby")
		for i := range 4 {
			ruby.must(create(history.PolicyPath(fmt.Sprint("/apps/red/", i)), `{"keep":20}`))
		}
		w.root.must(create(history.PolicyPath("/apps"), `{"keep":20}`))
		for i := range 7 {
			ruby.must(create(fmt.Sprint("/apps/red/", i), tenKB))
			ruby.must(deleteOf(fmt.Sprint("/apps/red/", i)))
		}
		for i, want := range []int32{0, 0, 1, 2, 2, 2, 2} {
			ruby.countsEntries(fmt.Sprint("/apps/red/", i), want)
		}
		if use := w.storedBy("red", usage.HistoryBytes); !use.NearLimit() || use.Amount > 50_000 {
			t.Errorf("%+v", use)
		}
	})
}

func TestHistoryAgesWithoutAWrite(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		ruby := w.as("ruby")
		ruby.must(create(history.PolicyPath("/apps/red"), `{"keep":20,"age":"10s"}`))
		ruby.must(create("/apps/red/a", "leaked"))
		time.Sleep(8 * time.Second)
		w.as("ruby").must(set("/apps/red/a", "new"))
		for _, want := range []int32{2, 1, 0} {
			w.as("ruby").countsEntries("/apps/red/a", want)
			time.Sleep(8 * time.Second)
		}
	})
}

func TestBusyTeamTakesNoHistoryUnderACommonPolicy(t *testing.T) {
	for _, policy := range []string{`{"keep":100,"entries":8}`, `{"keep":100,"bytes":85000}`} {
		simulate(t, func(t *testing.T) {
			w := openTeams(t)
			for _, path := range []string{sdk.GroveRoot, history.Root, history.PoliciesRoot} {
				w.root.must(create(path, ""))
			}
			w.root.must(create(history.PolicyPath("/"), policy))
			w.as("bill").must(create("/apps/blue/a", tenKB))
			w.root.must(create("/green", tenKB))
			w.do(access.Request{Do: access.AddSpace, Name: "green", Path: "/green"}) // it takes over the history
			ruby := w.as("ruby")
			for range 10 {
				ruby.must(sdk.Op{Kind: sdk.OpPut, Path: "/apps/red/a", Data: []byte(tenKB)})
				ruby.must(sdk.Op{Kind: sdk.OpPut, Path: "/outside", Data: []byte(tenKB)})
			}
			for path, want := range map[string]int32{"/apps/blue/a": 1, "/green": 1, "/apps/red/a": 3, "/outside": 3} {
				w.root.countsEntries(path, want)
			}
		})
	}
}

// The requests of a team take so much memory that the member has room for less data than it holds.
func TestShortageOfMemoryLeavesTheReserve(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var taken atomic.Int64
		w := openTeamsOn(t, Config{ID: "n1", Memory: func(int64) MemoryBudget {
			return MemoryBudget{Limit: 64 << 20, Capacity: 4<<20 - taken.Load(), Steady: 4 << 20}
		}})
		ruby := w.as("ruby")
		ruby.must(create("/apps/red/a", strings.Repeat(tenKB, 100)))
		time.Sleep(time.Second)
		taken.Store(3900 << 10)
		for round := range 3 {
			time.Sleep(5 * time.Second)
			ruby.exhaust("the space red", createsOfTenKB(fmt.Sprint("/apps/red/", round, "-")))
			w.as("bill").must(create(fmt.Sprint("/apps/blue/", round), "small"))
		}
		if use := w.node.MemoryUse(); use.Capacity > 1_130_000 {
			t.Errorf("the capacity is over a ninth above the data at which the shortage began: %+v", use)
		}
	})
}

// A team without a quota takes all that it can get, with many writes in flight, and then elsewhere too.
func TestReserveKeepsRoomForOtherTeams(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeamsInOneMiB(t)
		var writers sync.WaitGroup
		var clients []*client
		for range 20 {
			clients = append(clients, w.as("ruby"))
		}
		ruby := clients[0]
		ruby.must(create("/apps/red/a", strings.Repeat(tenKB, 20)))
		if reason := ruby.gets(sdk.CodeQuotaExceeded, create("/apps/red/b", strings.Repeat(tenKB, 84))); !strings.Contains(reason, "half") {
			t.Errorf("the reason is %q", reason)
		}
		for i, c := range clients {
			writers.Go(func() { c.exhaust("the space red", createsOfTenKB(fmt.Sprint("/apps/red/", i, "-"))) })
		}
		writers.Wait()
		ruby.exhaust("the space red", createsOfTenKB(admit.ModuleRoot+"/red:"))
		ruby.exhaust("outside spaces", func(i int) sdk.Op { return multiOf(createsOfTenKB("/n")(i)) })
		ruby.exhaust("own nodes", createsOfTenKB("/grove/n"))
		ruby.exhaust("the leases of ruby", func(int) sdk.Op { return sdk.Op{Kind: sdk.OpGrantLease, TTL: 3_600_000} })
		ruby.must(set("/apps/red/a", strings.Repeat("y", 200_000)))
		w.as("bill").must(create("/apps/blue/a", tenKB))

		red, blue := w.storedBy("red", usage.StoredBytes), w.storedBy("blue", usage.StoredBytes)
		if red.Amount < 900<<10 || !red.NearLimit() || blue.NearLimit() {
			t.Errorf("%+v, %+v", red, blue)
		}
		w.as("ada").must(create("/by-admin", tenKB))
		ruby.must(deleteOf("/apps/red/a"))
		w.as("bill").must(create("/apps/blue/b", strings.Repeat(tenKB, 8)))
	})
}

func TestHistoryGivesWayToTheNodesOfItsSpace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeamsInOneMiB(t)
		ruby, bill := w.as("ruby"), w.as("bill")
		bill.must(create(history.PolicyPath("/apps/blue"), `{"keep":5}`))
		bill.must(create("/apps/blue/a", tenKB))
		ruby.must(create(history.PolicyPath("/apps/red/a"), `{"keep":1000}`))
		ruby.must(create("/apps/red/a", ""))
		for range 120 {
			ruby.must(set("/apps/red/a", tenKB))
		}
		for i := range 60 {
			ruby.must(createsOfTenKB("/apps/red/")(i))
		}
		bill.must(set("/apps/blue/a", tenKB))
		bill.countsEntries("/apps/blue/a", 2)
		if use := w.storedBy("red", usage.HistoryBytes); use.Amount < 250_000 {
			t.Errorf("%+v", use)
		}
		time.Sleep(time.Second)
		synctest.Wait()
		before := w.storedBy("red", usage.StoredBytes)
		w.restart()
		if after := w.storedBy("red", usage.StoredBytes); after != before {
			t.Errorf("a snapshot has changed %+v to %+v", before, after)
		}
	})
}

// A policy counts small entries as more than they take. Large ones that replace them must not fill the memory.
func TestLargeHistoryReplacesSmallWithinTheReserve(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeamsInOneMiB(t)
		ruby := w.as("ruby")
		ruby.must(create(history.PolicyPath("/apps/red"), `{"keep":1000}`))
		for i := range 6 {
			path := fmt.Sprint("/apps/red/", i)
			ruby.must(create(path, ""))
			ruby.must(multiOf(slices.Repeat([]sdk.Op{set(path, "")}, 700)...))
		}
		for range 100 {
			ruby.must(set("/apps/red", tenKB))
		}
		time.Sleep(time.Second)
		w.as("bill").must(create("/apps/blue/a", tenKB))
	})
}

// The reserve begins in a cluster that is nearly full, as at an upgrade. The largest owner keeps working.
func TestReserveStopsNoOwnerWhenItBegins(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeamsInOneMiB(t)
		w.root.must(create("/apps/red/old", strings.Repeat(tenKB, 98)))
		ruby := w.as("ruby")
		for range 10 {
			ruby.must(create("/apps/red/lock", tenKB))
			ruby.must(deleteOf("/apps/red/lock"))
		}
		ruby.exhaust("the space red", createsOfTenKB("/apps/red/"))
		for _, name := range []string{"red", "blue"} {
			w.do(access.Request{Do: access.RemoveSpace, Name: name, Force: true})
		}
		ruby.must(create("/rest", strings.Repeat(tenKB, 4)))
	})
}

func TestBusyTeamDropsOnlyItsOwnRevisions(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeamsOn(t, smallPast(t))
		write := func(c *client, root string, times int) {
			c.must(create(root, ""))
			c.must(sdk.Op{Kind: sdk.OpCountRevisions, Path: root})
			c.must(set(root, fmt.Sprintf(`{"czxid":%d}`, c.must(get(root)).Result.Stat.Czxid)))
			for range times {
				noise := make([]byte, 10_000)
				_, _ = rand.Read(noise)
				c.must(sdk.Op{Kind: sdk.OpKeys, Path: root, Keys: &sdk.KeyTxn{Then: []sdk.KeyStep{putData("/a", noise)}}})
			}
			time.Sleep(2 * time.Second)
			synctest.Wait()
		}
		write(w.as("bill"), "/apps/blue/keys", 12)
		before := w.storedBy("blue", usage.RevisionBytes)
		write(w.as("ruby"), "/apps/red/keys", 160)
		red, blue := w.storedBy("red", usage.RevisionBytes), w.storedBy("blue", usage.RevisionBytes)
		if blue.Amount != before.Amount || blue.Amount < 60_000 || !red.NearLimit() || w.node.Vitals().KeyHistoryDropped == 0 {
			t.Errorf("red has %+v, and blue %+v after %+v", red, blue, before)
		}
	})
}

// Bill had many leases before memory got short. Ruby takes all she can, and he still gets more, also after a restart.
func TestReserveKeepsLeasesForOtherUsers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeamsInOneMiB(t)
		ruby, bill, lease := w.as("ruby"), w.as("bill"), sdk.Op{Kind: sdk.OpGrantLease, TTL: 3_600_000}
		for range 150 {
			bill.must(lease)
		}
		ruby.exhaust("the space red", createsOfTenKB("/apps/red/"))
		ruby.exhaust("the leases of ruby", func(int) sdk.Op { return lease })
		bill.must(lease)
		w.restart()
		w.as("bill").must(lease)
	})
}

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

// putMany puts keys with a prefix and a number.
func putMany(prefix string, count int) (steps []sdk.KeyStep) {
	for i := range count {
		steps = append(steps, putKey(fmt.Sprintf("%s%05d", prefix, i), "v"))
	}
	return steps
}

func (c *client) keepHistory(path string, entries int) {
	for _, folder := range []string{sdk.GroveRoot, history.Root, history.PoliciesRoot} {
		c.must(create(folder, ""))
	}
	c.must(create(history.PolicyPath(path), fmt.Sprintf(`{"keep":5,"entries":%d}`, entries)))
}

func (c *client) nodesWithHistory() int32 {
	return c.ask(sdk.Op{Kind: sdk.OpExists, Path: history.EntriesRoot}).Result.Stat.NumChildren
}

var asSuper = sdk.Login{Identities: []sdk.Identity{sdk.Super}}

func TestALargeDeleteKeepsTheHistoryWithinItsPolicy(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c, super := openKeys(t, n), openClient(t, n, asSuper)
		c.must(onKeys(putMany("/jobs/", 3000)...))
		super.keepHistory("/etcd/jobs", 3000)
		c.must(onKeys(deleteKeys(everyKey)))
		if got := super.nodesWithHistory(); got != 1500 {
			t.Errorf("%d nodes have their two entries", got)
		}
		super.must(remove(history.PolicyPath("/etcd/jobs")))
		await(t, "the history is gone without a write", func() bool { return super.nodesWithHistory() == 0 })
	})
}

func TestADeleteUnderAHistoryMakesRoom(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Memory: roomFor(1 << 20)})
		c, super := openKeys(t, n), openClient(t, n, asSuper)
		c.must(onKeys(putMany("/jobs/", 3000)...))
		super.keepHistory("/etcd/jobs", 100_000)
		c.must(onKeys(putKey("/jobs/00000", "changed")))
		c.fill()
		time.Sleep(time.Second)
		before := n.MemoryUse().Data
		c.must(onKeys(deleteKeys(oneKey("/jobs/00000"))))
		if after := n.MemoryUse().Data; after >= before || super.nodesWithHistory() != 0 {
			t.Errorf("a delete takes the data from %d to %d bytes, and leaves %d histories", before, after, super.nodesWithHistory())
		}
		c.must(onKeys(deleteKeys(everyKey)))
		c.must(onKeys(putKey("/jobs/new", "v")))
		if saved, err := readSnapshot(bytes.NewReader(capture(t, n))); err != nil || saved.HistoryCeiling == 0 {
			t.Errorf("a snapshot lacks the ceiling: %v", err)
		}
	})
}

func TestALargeDeleteHasAllItsEventsAndAuditLines(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var mu sync.Mutex // guards audited
		audited := map[sdk.OpKind][]string{}
		n := openNode(t, Config{ID: "n1", Audit: func(a *Audited) {
			mu.Lock()
			defer mu.Unlock()
			for _, op := range a.Op.Ops {
				audited[op.Kind] = append(audited[op.Kind], op.Path)
			}
		}})
		awaitLevel(t, n)
		m, puts := newPastModel(t, n, 1), putMany("/jobs/", 1500)
		for i := range puts {
			puts[i].Data = make([]byte, 3000) // so that the delete writes blocks itself
		}
		for some := range slices.Chunk(puts, 300) {
			m.write(some...)
		}
		m.write(deleteKeys(sdk.KeyPrefix("/jobs/")), putKey("/z", "v"))
		m.wantEvents(n, everyKey, m.revision())
		m.wantKeys(n, everyKey, m.revision()-1, 2000)
		mu.Lock()
		defer mu.Unlock()
		if !slices.Equal(audited[sdk.OpPut], append(audited[sdk.OpDelete], "/past/z")) {
			t.Errorf("the audit log has %d puts and %d deletes", len(audited[sdk.OpPut]), len(audited[sdk.OpDelete]))
		}
	})
}

func TestTheKeysBeforeALargeDeleteCanBeListedInPages(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Memory: roomFor(256 << 10)})
		awaitLevel(t, n)
		m := newPastModel(t, n, 1)
		m.write(putMany("/jobs/", 2000)...)
		m.write(deleteKeys(sdk.KeyPrefix("/jobs/01")), putKey("/jobs/00500-new", "v"))
		m.write(deleteKeys(sdk.KeySpan{Start: "/jobs/001", End: "/jobs/009"}), putKey("/jobs/01500", "again"))
		m.wantKeys(n, everyKey, 2, 150)
		if _, err := getAt(t, n, everyKey, sdk.KeyQuery{Revision: 2}); !errors.Is(err, sdk.CodeTooLarge) {
			t.Errorf("a read of all keys at once gets %v", err)
		}
	})
}

// An expression judges a large delete in parts. A module sees a write whole, so the server refuses one that does not fit.
func TestRulesJudgeALargeDelete(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Memory: roomFor(2 << 20), Engine: judge(new(meddler).judge)})
		c, super := openKeys(t, n), openClient(t, n, asSuper)
		c.must(onKeys(append(putMany("/jobs/", 8200), putKey("/jobs/last", "kept"))...))
		c.enforce("/etcd/jobs/*", "old")
		if r := c.ask(onKeys(deleteKeys(everyKey))).Result.Refusal; r == nil || !strings.Contains(r.Reason, "delete fewer at a time") {
			t.Fatalf("the keys get the refusal %v", r)
		}
		if code := c.ask(sdk.Op{Kind: sdk.OpDeleteTree, Path: "/etcd/jobs"}).Code; code != sdk.CodeTooLarge {
			t.Fatalf("the subtree gets %v", code)
		}
		super.must(set(fsm.RulesRoot+"/judge", `{"paths":["/etcd/jobs/*"],"kinds":["delete"],"reads":"old","cel":"!path.endsWith('last')"}`))
		twoParts := sdk.KeySpan{Start: "/jobs/06100", End: "/jobs/z"}
		if r := c.ask(onKeys(deleteKeys(twoParts))).Result.Refusal; r == nil || r.Path != "/etcd/jobs/last" {
			t.Fatalf("the last key gets the refusal %v", r)
		}
		if got := c.must(onKeys(deleteKeys(sdk.KeyPrefix("/jobs/0")))).Result.Keys.Steps[0].Count; got != 8200 {
			t.Errorf("%d keys were deleted", got)
		}
	})
}
