package core

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

const (
	redTree    = "/apps/red/t"
	onlyLeaves = `op != "delete" || before.children(path) == []`
)

func plantRedTree(c *client) {
	for _, path := range []string{"", "/a", "/a/x", "/b", "/b/y"} {
		c.must(create(redTree+path, "1"))
	}
}

func TestSubtreeGoesIfTheRulesAcceptEachDelete(t *testing.T) {
	simulate(t, func(t *testing.T) {
		ruby := openTeams(t).as("ruby")
		ruby.must(celRule("red:leaves", "/apps/red/**", onlyLeaves))
		ruby.must(celRule("red:order", redTree+"/b", `op != "delete" || !before.has(parent + "/a") && after.has(parent)`))
		ruby.must(create(admit.RulesRoot+"/red:warn", `{"paths":["/apps/red/t/a"],"mode":"warn","cel":"op != 'delete'"}`))
		for _, op := range []sdk.Op{
			deleteTree(redTree),
			{Kind: sdk.OpRemoveRecursive, Path: redTree, Limit: 5},
			inOneMulti(sdk.Op{Kind: sdk.OpCheck, Path: redTree}, deleteTree(redTree)),
		} {
			plantRedTree(ruby)
			warnings := ruby.must(op).Result.Warnings
			if len(warnings) != 1 || warnings[0].Path != redTree+"/a" {
				t.Errorf("%v has the warnings %v", op.Kind, warnings)
			}
			ruby.gets(sdk.CodeNoNode, get(redTree))
		}
	})
}

func TestSubtreeStaysUnlessAllRulesAcceptItInOneWay(t *testing.T) {
	simulate(t, func(t *testing.T) {
		ruby := openTeams(t).as("ruby")
		plantRedTree(ruby)
		ruby.must(celRule("red:leaves", "/apps/red/**", onlyLeaves))
		refusedBy := func(rule string, op sdk.Op) {
			t.Helper()
			refusal := ruby.ask(op).Result.Refusal
			if refusal == nil || !strings.HasPrefix(refusal.Validator, rule) {
				t.Fatalf("got %v, want a refusal by %s", refusal, rule)
			}
			ruby.must(get(redTree + "/a/x"))
		}
		// Other transactions are judged only as a whole.
		refusedBy("red:leaves", inOneMulti(deleteTree(redTree), create("/apps/red/other", "")))
		refusedBy("red:leaves", inOneMulti(deleteAny(redTree+"/a/x"), deleteAny(redTree+"/a")))

		ruby.must(celRule("red:top", redTree, `op != "delete"`))
		refusedBy("red:top", deleteTree(redTree))
		ruby.must(deleteAny(admit.RulesRoot + "/red:top"))

		ruby.must(celRule("red:pair", redTree+"/*", `size(after.children(parent)) != 1`))
		refusedBy("red:", deleteTree(redTree))
	})
}

func TestSubtreeRefusalNamesTheRuleThatIsTheObstacle(t *testing.T) {
	simulate(t, func(t *testing.T) {
		ruby := openTeams(t).as("ruby")
		plantRedTree(ruby)
		keeps := func(path string) {
			t.Helper()
			ruby.must(celRule("red:zkeep", path, `op != "delete"`))
			refusal := ruby.ask(deleteTree(redTree)).Result.Refusal
			if refusal == nil || refusal.Validator != "red:zkeep" || !strings.HasPrefix(refusal.Reason, path+": ") {
				t.Errorf("got %v, want a refusal of %s by red:zkeep", refusal, path)
			}
			ruby.must(deleteAny(admit.RulesRoot + "/red:zkeep"))
		}
		// The first of these rules accepts the deletes only one by one, and the second only together.
		for _, text := range []string{onlyLeaves, `size(after.children(parent)) != 1`} {
			ruby.must(celRule("red:other", redTree+"/*", text))
			for _, path := range []string{"", "/a", "/a/x", "/b", "/b/y"} {
				keeps(redTree + path)
			}
			ruby.must(deleteAny(admit.RulesRoot + "/red:other"))
		}
	})
}

// The module accepts only single deletes, while neither /t/a nor /lock has the data "keep".
func TestStepsOfASubtreeHaveGuardsAndATimeout(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var meanwhile atomic.Pointer[func()] // runs once, when the last step has read its nodes
		n := openNode(t, Config{ID: "n1", Engine: judge(func(w sdk.Write) error {
			if w.Ops[0].Kind != sdk.OpDelete {
				return nil
			}
			if w.Multi || string(w.Tree.Get("/t/a").Data) == "keep" || string(w.Tree.Get("/lock").Data) == "keep" {
				return &sdk.Rejection{Code: sdk.CodeBadArguments, Reason: "no"}
			}
			if w.Ops[0].Path == "/t" && meanwhile.Load() != nil {
				(*meanwhile.Swap(nil))()
			}
			return nil
		})})
		c, other := openKeys(t, n), openClient(t, n, asSuper)
		c.must(inOneMulti(create("/t", ""), create("/t/a", ""), create("/lock", "")))
		c.enforce("/**", "tree")
		for _, path := range []string{"/t/a", "/lock"} {
			meanwhile.Store(new(func() { other.must(set(path, "keep")) }))
			c.expectReason(deleteTree("/t"), "no")
			c.must(set(path, "free"))
		}
		meanwhile.Store(new(func() { time.Sleep(4 * time.Second) }))
		c.expectReason(deleteTree("/t"), "no")
		c.must(deleteTree("/t"))
	})
}
