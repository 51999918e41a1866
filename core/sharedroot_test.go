package core

import (
	"crypto/rand"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/usage"
)

// countKeysOfApps makes /apps a root of keys, in which the spaces red and blue lie.
func (w *teams) countKeysOfApps() {
	w.root.must(sdk.Op{Kind: sdk.OpCountRevisions, Path: "/apps"})
	w.root.must(set("/apps", fmt.Sprintf(`{"czxid":%d}`, w.root.must(get("/apps")).Result.Stat.Czxid)))
}

// enableKeysOfApps does what etcd's auth enable does, and returns the name of the new space.
func (w *teams) enableKeysOfApps() string {
	w.t.Helper()
	w.countKeysOfApps()
	by := sdk.Operator{Identities: append(w.login("ada"), access.KeysFrontend("/apps"))}
	for _, r := range []access.Request{
		{Do: access.AddRole, Name: "apps/root"}, {Do: access.AddAccount, Name: "apps/root", Roles: []string{"apps/root"}}, {Do: access.EnableKeys},
	} {
		r.Keys = "/apps"
		_, err := w.node.Access(within(w.t), by, r)
		if err != nil {
			w.t.Fatal(err)
		}
	}
	spaces := w.do(access.Request{Do: access.ListSpaces}).Spaces
	return spaces[slices.IndexFunc(spaces, func(s access.Space) bool { return s.ForKeys })].Name
}

// Ruby pushes the oldest revisions out of a root that she shares with Bill. He keeps writing, and only her space is named.
func TestRevisionsOfASharedRootCountBySpace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := smallPast(t)
		w := openTeamsOn(t, cfg)
		w.countKeysOfApps()
		put := func(c *client, key string, size int) {
			noise := make([]byte, size)
			_, _ = rand.Read(noise)
			c.must(sdk.Op{Kind: sdk.OpKeys, Path: "/apps", Keys: &sdk.KeyTxn{Then: []sdk.KeyStep{putData(key, noise)}}})
		}
		expect := func(when string) {
			time.Sleep(2 * time.Second)
			synctest.Wait()
			red, blue := w.storedBy("red", usage.RevisionBytes), w.storedBy("blue", usage.RevisionBytes)
			if !red.NearLimit() || blue.NearLimit() || blue.Amount < red.Amount/4 || blue.Amount > red.Amount/2 {
				t.Errorf("%s red has %+v, and blue %+v", when, red, blue)
			}
		}
		ruby, bill := w.as("ruby"), w.as("bill")
		for range 70 {
			put(bill, "/blue/a", 3000)
			put(ruby, "/red/a", 9000)
		}
		expect("at first")
		if w.node.Vitals().KeyHistoryDropped == 0 {
			t.Error("no revision was dropped")
		}
		put(bill, "/blue/a", 3000)
		_ = w.node.Close()
		w.node = openNode(t, cfg)
		expect("after a restart")
	})
}

func TestTeamDoesNotLearnTheSizeOfAllKeys(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		all := w.enableKeysOfApps()
		for range 3 {
			w.root.must(sdk.Op{Kind: sdk.OpKeys, Path: "/apps", Keys: &sdk.KeyTxn{Then: []sdk.KeyStep{putData("/a", nil)}}})
			time.Sleep(time.Second)
		}
		for _, c := range []struct {
			account, space string
			sees           bool
		}{{"ruby", "red", true}, {"ruby", all, false}, {"ada", all, true}} {
			reply, err := w.node.Access(within(t), sdk.Operator{Identities: w.login(c.account)}, access.Request{Do: access.ListSpaces, Name: c.space})
			if err != nil {
				t.Fatal(err)
			}
			if s := reply.Spaces[0]; (s.Nodes > 0 || s.Bytes > 0 || s.WriteRate > 0) != c.sees || s.HidesUse == c.sees {
				t.Errorf("%s sees %+v", c.account, s)
			}
		}
	})
}

// The space of auth enable is no team, so the denials in it count against their writers.
func TestFloodOfDenialsAmongAllKeysLeavesThoseOfOthers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.enableKeysOfApps()
		w.do(access.Request{Do: access.AddRole, Name: "writers", Grants: []access.Grant{grantOf("/apps/count", sdk.PermAll)}})
		w.root.must(create("/apps/count", "1"))
		w.root.ask(create(sdk.GroveRoot, ""))
		w.root.must(create(admit.RulesRoot, ""))
		w.root.must(celRule("few", "/apps/count", "new < 5"))
		denied := func(account string, times int) {
			w.do(access.Request{Do: access.ChangeAccount, Name: account, Roles: []string{"writers"}})
			c := w.as(account)
			for range times {
				c.ask(set("/apps/count", "7"))
			}
		}
		denied("bill", 1)
		denied("ruby", 260)
		if want := (usage.Use{Resource: usage.Denials, User: "bill", Amount: 1, Limit: 256}); !slices.Contains(Uses(w.node), want) {
			t.Errorf("the denials are %+v", w.node.door.DenialUses())
		}
	})
}
