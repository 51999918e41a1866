package core

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

func checkWarnings(t *testing.T, reply sdk.Message, want ...string) {
	t.Helper()
	var got []string
	for _, w := range reply.Result.Warnings {
		got = append(got, fmt.Sprintf("%s %d %s: %s", w.Validator, w.Op, w.Path, w.Reason))
	}
	if !slices.Equal(got, want) {
		t.Errorf("the warnings are %q, want %q", got, want)
	}
}

func TestOnlyAWriteThatSucceedsGetsItsWarnings(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{})
		c.mustPutRule("a", `{"paths":["/**"],"mode":"warn","cel":"!newText.startsWith('old')","message":"outdated"}`)
		c.mustPutRule("b", `{"paths":["/**"],"cel":"newText != 'old and bad'"}`)
		checkWarnings(t, c.must(create("/n", "old")), "a 0 /n: /n: outdated")
		c.must(sdk.Op{Kind: sdk.OpSync, Path: "/"})
		c.stores("/chroot"+sdk.WarningsPath, `[{"validator":"a","reason":"/n: outdated","op":0,"path":"/n"}]`)
		if code := openClient(t, n, sdk.Login{}).outcome(get(sdk.WarningsPath)); code != sdk.CodeNoNode {
			t.Errorf("another session reads the warnings: %v", code)
		}

		checkWarnings(t, c.ask(create("/n", "old")))
		if code := c.outcome(get(sdk.WarningsPath)); code != sdk.CodeNoNode {
			t.Errorf("the warnings outlast the next write: %v", code)
		}
		checkWarnings(t, c.ask(set("/n", "old and bad")))
		checkWarnings(t, c.ask(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{set("/n", "old"), set("/missing", "")}}))
		put := sdk.Op{Kind: sdk.OpPut, Path: "/x/y/z", Data: []byte("old")}
		checkWarnings(t, c.must(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{set("/n", "new"), put}}), "a 1 /x/y/z: /x/y/z: outdated")
		if rule, first := n.Rules()[0], n.Denials()[0]; rule.Warned != 2 || rule.Denied != 0 || first.Reason != "warning: /n: outdated" {
			t.Errorf("the rule has warned of %d and refused %d writes; the list begins with %q", rule.Warned, rule.Denied, first.Reason)
		}
	})
}

func TestATransactionThatLosesItsRaceGetsNoWarning(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var rival *client
		n := openNode(t, Config{ID: "n1", Engine: judge(func(w sdk.Write) error {
			if string(w.Ops[0].Data) == "late" {
				rival.must(onKeys(putKey("/lock", "taken")))
			}
			for i := range 2 * sdk.MaxWarnings {
				w.Warn(0, fmt.Sprint(i, "\n", strings.Repeat("x", 1000)))
			}
			return nil
		})})
		c := openKeys(t, n)
		rival = openClient(t, n, sdk.Login{})
		c.enforce("/etcd/k", "none")
		if got := c.must(onKeys(putKey("/k", "first"))).Result.Warnings; len(got) != sdk.MaxWarnings || got[0].Reason != "0 "+strings.Repeat("x", 510) {
			t.Errorf("the first put gets %v", got)
		}
		checkWarnings(t, c.must(ifModified("/lock", 0, putKey("/k", "late"), getKeys(oneKey("/k")))))
		if warned := n.Rules()[0].Warned; warned != 1 {
			t.Errorf("%d writes count as warned", warned)
		}
	})
}

func TestAWarningIsHiddenLikeAReason(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeamsWith(t, judge(func(w sdk.Write) error {
			w.Warn(0, "blue has "+string(w.Tree.Get("/apps/blue/secret").Data))
			return nil
		}))
		w.as("bill").must(create("/apps/blue/secret", "4711"))
		w.root.enforce("/apps/*/n", "tree")
		ruby := w.as("ruby")
		checkWarnings(t, w.as("bill").must(create("/apps/blue/n", "")), "judge 0 /apps/blue/n: blue has 4711")
		if got := ruby.must(create("/apps/red/n", "")).Result.Warnings; len(got) != 1 || !strings.HasPrefix(got[0].Reason, "(hidden") {
			t.Errorf("a writer without a role there gets %v", got)
		}
		if list := fmt.Sprint(w.node.ClusterDenials(within(t), nil)); strings.Contains(list, "has 4711") {
			t.Errorf("a stranger sees %s", list)
		}

		// An ACL hides parameters.
		w.root.must(sdk.Op{Kind: sdk.OpCreate, Path: "/limits", Data: []byte("4711"), ACL: private})
		w.root.must(create(admit.RulesRoot+"/p", `{"paths":["/apps/red/p"],"params":"/limits","checks":[{"cel":"false","message":"{{ params }}","warn":true}]}`))
		if got := ruby.must(create("/apps/red/p", "1")).Result.Warnings; len(got) != 1 || !strings.HasPrefix(got[0].Reason, "(hidden") {
			t.Errorf("a writer that may not read the parameters gets %v", got)
		}
	})
}

func TestWhatOnlyAWarningReadsRefusesNoWrite(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		login := []sdk.Identity{{Scheme: "digest", ID: "alice:hash"}}
		alice, author := openClient(t, n, sdk.Login{Identities: login}), openClient(t, n, sdk.Login{})
		secret := create("/limits/closed", "3")
		secret.ACL = []sdk.ACL{{Perms: sdk.PermAll, Identity: login[0]}}
		alice.must(inOneMulti(create("/teams", ""), create("/limits", ""), create("/limits/open", "3"), secret))
		warns := func(op sdk.Op, want string) {
			t.Helper()
			if got := alice.ask(op).Result; got.Refusal != nil || !strings.Contains(fmt.Sprint(got.Warnings), want) {
				t.Errorf("%v, with the warnings %v; want %q", got.Refusal, got.Warnings, want)
			}
		}
		const onTeams = `{"paths": ["/teams/*"], `
		author.mustPutRule("r", onTeams+`"params": "/limits/{2}", "checks": [{"cel": "new > 0"}, {"warn": true, "cel": "new <= params"}]}`)
		warns(create("/teams/open", "5"), "must satisfy new <= params")
		warns(create("/teams/closed", "5"), "its author may not read")
		alice.expectReason(set("/teams/closed", "0"), "must satisfy new > 0")

		author.mustPutRule("r", onTeams+`"schema": {"type": "integer"}, "checks": [{"warn": true, "cel": "new > old"}]}`)
		warns(set("/teams/open", "4"), "must satisfy new > old")
		sequential := create("/teams/n", "1")
		sequential.Mode = sdk.ModePersistentSequential
		warns(inOneMulti(sequential, create("/teams/n9999999999", "1")), "use two transactions")

		alice.must(create("/limits/own", `"digest:alice:hash"`))
		author.mustPutRule("r", onTeams+`"params": "/limits/own", "checks": [{"cel": "caller != []"}, {"warn": true, "cel": "params in caller"}]}`)
		checkWarnings(t, alice.must(set("/teams/open", "1")))
	})
}
