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
					return Subtrees{}.Revert(ctx, c, &http.Reverting{Path: "/to", Zxid: zxid, PlanOptions: options})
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
