package httptasks

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/cmd/internal/data/historypolicy"
	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func (c caller) keepHistory(path string) {
	c.t.Helper()
	if err := historypolicy.On(c.t.Context(), c, path, history.NewPolicy(20)); err != nil {
		c.t.Fatal(err)
	}
}

// put writes the same data to nodes in one transaction, and returns its zxid.
func (c caller) put(data string, paths ...string) int64 {
	c.t.Helper()
	var ops []sdk.Op
	for _, path := range paths {
		ops = append(ops, sdk.Op{Kind: sdk.OpPut, Path: path, Data: []byte(data)})
	}
	if _, err := c.Multi(c.t.Context(), ops...); err != nil {
		c.t.Fatal(err)
	}
	return c.LastZxid()
}

func TestPlansSplitOnlyOnRequest(t *testing.T) {
	large := strings.Repeat("old ", 150_000)
	for _, name := range []string{"copy", "revert"} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				c, ctx := start(t), t.Context()
				c.keepHistory("/to")
				for i := range 3 {
					c.put(large, fmt.Sprint("/from/", i))
					c.put(large, fmt.Sprint("/to/", i))
				}
				zxid := c.put("new", "/to/0", "/to/1", "/to/2")
				send := func(options http.PlanOptions) (*http.Plan, error) {
					if name == "copy" {
						return Subtrees{}.Copy(ctx, c, "/from", "/to", http.WriteOptions{Overwrite: true, PlanOptions: options})
					}
					return Subtrees{}.Revert(ctx, c, &http.Reverting{Path: "/to", Zxid: http.Zxid(zxid), PlanOptions: options})
				}
				plan, err := send(http.PlanOptions{DryRun: true})
				if err != nil {
					t.Fatal(err)
				}
				if !strings.Contains(plan.Problem, "the option split allows") {
					t.Fatalf("the dry run has the problem %q", plan.Problem)
				}
				for _, fingerprint := range []*string{nil, &plan.Fingerprint} {
					_, err = send(http.PlanOptions{Fingerprint: fingerprint})
					if !errors.Is(err, sdk.CodeTooLarge) || strings.Contains(c.export("/to"), "old") {
						t.Fatalf("without split: %v", err)
					}
				}
				_, err = send(http.PlanOptions{Fingerprint: &plan.Fingerprint, Split: true})
				if err != nil || strings.Contains(c.export("/to"), "new") {
					t.Errorf("with split: %v", err)
				}
			})
		})
	}
}

func TestRevertOfAMoveIsWholeUnlessPartial(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c, ctx := start(t), t.Context()
		c.keepHistory("/shop")
		c.put("data", "/shop/old/db")
		if _, err := (Subtrees{}).Copy(ctx, c, "/shop/old", "/shop/new", http.WriteOptions{Move: true}); err != nil {
			t.Fatal(err)
		}
		moved := http.Zxid(c.LastZxid())
		for _, wanted := range []*http.Reverting{{Path: "/shop/new", Zxid: moved}, {Path: "/shop/old", Zxid: moved}, {Path: "/shop/new", To: moved - 1}} {
			_, err := Subtrees{}.Revert(ctx, c, wanted)
			if !errors.Is(err, sdk.CodeBadArguments) || !strings.Contains(err.Error(), "the option partial") {
				t.Fatalf("%+v: %v", wanted, err)
			}
		}
		plan, err := Subtrees{}.Revert(ctx, c, &http.Reverting{Path: "/shop/new", Zxid: moved, PlanOptions: dryRun.PlanOptions})
		if err != nil || !strings.Contains(plan.Problem, "/shop/old/db and 1 more") ||
			fmt.Sprint(plan.LeftOut) != "&{[{deleted /shop/old/db} {deleted /shop/old}] 0 false /shop}" {
			t.Fatalf("%+v, %v", plan, err)
		}
		plan, err = Subtrees{}.Revert(ctx, c, &http.Reverting{Path: "/shop/old", Zxid: moved, Partial: true})
		if err != nil || len(plan.Warnings) != 1 || strings.Count(c.export("/shop"), "data: data") != 2 {
			t.Fatalf("%+v, %v:\n%s", plan, err, c.export("/shop"))
		}
		plan, err = Subtrees{}.Revert(ctx, c, &http.Reverting{Path: "/shop", Zxid: moved})
		if got := c.export("/shop"); err != nil || plan.LeftOut != nil || strings.Contains(got, "new") || !strings.Contains(got, "old/db") {
			t.Errorf("%+v, %v:\n%s", plan, err, got)
		}
	})
}

func TestRevertLeavesOutOnlyWhatMatters(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c, ctx := start(t), t.Context()
		c.keepHistory("/shop")
		withParents := http.Zxid(c.put("1", "/shop/a/b/c"))
		withSibling := http.Zxid(c.put("1", "/shop/d", "/shop/e"))
		withData := http.Zxid(c.put("1", "/shop/f", "/shop/f/g"))
		withOtherTree := http.Zxid(c.put("1", "/shop/h", "/other"))
		for wanted, want := range map[http.Reverting]string{
			{Path: "/shop/a/b", Zxid: withParents}:                  "<nil>",
			{Path: "/shop/d", To: withParents}:                      "<nil>",
			{Path: "/shop/d", Zxid: withSibling}:                    "&{[{created /shop/e}] 0 false /shop}",
			{Path: "/shop/d", Zxid: withOtherTree, To: withParents}: "&{[{created /shop/e}] 0 false }",
			{Path: "/shop/f/g", Zxid: withData}:                     "&{[{created /shop/f}] 0 false /shop/f}",
			{Path: "/shop", Zxid: withOtherTree}:                    "&{[{created /other}] 0 false }",
		} {
			wanted.DryRun = true
			if plan, err := (Subtrees{}).Revert(ctx, c, &wanted); err != nil {
				t.Errorf("%+v: %v", wanted, err)
			} else if got := fmt.Sprint(plan.LeftOut); got != want {
				t.Errorf("%+v leaves out %s", wanted, got)
			}
		}
	})
}
