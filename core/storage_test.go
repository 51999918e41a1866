package core

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/history"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/usage"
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
		write(w.as("bill"), "/apps/blue/keys", 6)
		before := w.storedBy("blue", usage.RevisionBytes)
		write(w.as("ruby"), "/apps/red/keys", 80)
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
