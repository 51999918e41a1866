package core

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

func ruleInMode(mode, pattern, message string) string {
	return fmt.Sprintf(`{"cel":%q,"mode":%q,"paths":[%q],"message":%q}`, notBad, mode, pattern, message)
}

func expectCounts(t *testing.T, n *Node, who []sdk.Identity, want string) {
	t.Helper()
	all := n.DenialCounts(within(t), who)
	var got []string
	for _, c := range all.Counts {
		got = append(got, fmt.Sprintf("%d %s %s", c.Count, c.Path, c.Reason))
	}
	for id := range all.Missing {
		got = append(got, "without "+id)
	}
	if strings.Join(got, ", ") != want {
		t.Errorf("the counts are %q, want %s", got, want)
	}
}

func TestAuditCountsOfAllMembersSurviveARestart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		leader, followers := c.leader()
		asked, f := c.nodes[leader], followers[0]
		awaitLevel(t, asked)
		who := sdk.Login{Identities: []sdk.Identity{sdk.Super}}
		here, there := openClient(t, asked, who), openClient(t, c.nodes[f], who)
		there.mustPutRule("r", ruleInMode("audit", "/*", "draft"))
		there.mustPutRule("r", ruleInMode("audit", "/*", "no"))
		there.must(create("/nightly", "bad"))
		here.must(create("/web", "bad"))
		there.must(multiOf(create("/good", ""), set("/web", "bad")))
		c.stop(f)
		expectCounts(t, asked, nil, "1 /web no, without "+c.list[f].ID)
		c.restart(f)
		c.agree()
		expectCounts(t, asked, nil, "1 /nightly no, 2 /web no")

		c.stop(f)
		if err := os.Truncate(filepath.Join(c.dirs[f], "denial-counts"), 20); err != nil {
			t.Fatal(err)
		}
		c.restart(f)
		c.agree()
		expectCounts(t, asked, nil, "1 /web no, without "+c.list[f].ID)
	})
}

func TestAuditCountsBelongToOneDefinitionAndOneTeam(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		ruby, who := w.as("ruby"), w.login("ruby")
		install := func(mode, message string) { ruby.mustPutRule("red:r", ruleInMode(mode, "/apps/red/*", message)) }
		install("audit", "no")
		ruby.must(celRule("red:z", "/apps/red/refused", notBad))
		ruby.gets(sdk.CodeBadArguments, create("/apps/red/refused", "bad"))
		ruby.ask(multiOf(create("/apps/red/dry", "bad"), sdk.Op{Kind: sdk.OpCheck, Path: "dry-run", Version: sdk.AnyVersion}))
		ruby.must(create("/apps/red/a", "bad"))
		install("enforce", "no")
		expectCounts(t, w.node, who, "1 /apps/red/a no")
		expectCounts(t, w.node, w.login("bill"), "")
		expectCounts(t, w.node, nil, "")

		install("audit", "never")
		ruby.must(create("/apps/red/b", "bad"))
		expectCounts(t, w.node, who, "1 /apps/red/b never")
		install("audit", "no")
		ruby.must(create("/apps/red/c", "bad"))
		expectCounts(t, w.node, who, "1 /apps/red/c no")
		ruby.must(deleteOf(admit.RulesRoot + "/red:r"))
		install("audit", "no")
		expectCounts(t, w.node, who, "")
	})
}

func TestAuditCountsStartAgainInANewSpace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.root.mustPutRule("r", ruleInMode("audit", "/apps/*/*", "no"))
		w.root.must(create("/apps/red/a", "bad"))
		w.root.must(deleteOf("/apps/red/a"))
		w.do(access.Request{Do: access.RemoveSpace, Name: "red", Force: true})
		w.do(access.Request{Do: access.AddSpace, Name: "red", Path: "/apps/red"})
		w.do(access.Request{Do: access.ChangeAccount, Name: "nora", Roles: []string{"red.owner"}})
		expectCounts(t, w.node, w.login("nora"), "")
		w.root.must(create("/apps/red/a", "bad"))
		expectCounts(t, w.node, w.login("nora"), "1 /apps/red/a no")
		expectCounts(t, w.node, []sdk.Identity{sdk.Super}, "2 /apps/red/a no")
	})
}

func TestAuditCountsSurviveANewExclusion(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		rule := ruleInMode("audit", "/apps/*/*", "no")
		w.root.mustPutRule("r", rule)
		w.root.must(create("/apps/red/a", "bad"))
		w.root.mustPutRule("r", `{"exclude":["/apps/red/lock"],`+rule[1:])
		w.root.must(create("/apps/red/lock", "bad"))
		expectCounts(t, w.node, []sdk.Identity{sdk.Super}, "1 /apps/red/a no")
	})
}
