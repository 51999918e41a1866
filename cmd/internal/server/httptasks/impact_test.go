package httptasks

import (
	"slices"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func TestTrialHasTheRuleThatWouldBeSaved(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c, ctx := start(t), t.Context()
		c.load(`[{"path": "/c"}, {"path": "/c/good", "data": "n = 1"}, {"path": "/c/bad", "data": "n = 9"}]`)
		rule := &http.Rule{Name: "r", Paths: []string{"/c/*"}, CEL: "new.n < 5", Format: new("toml")}
		err := Rules{}.Install(ctx, c, rule)
		if err != nil || !slices.Contains(rule.Warnings, "r: 1 of 2 existing nodes break the rule") {
			t.Fatalf("install: %v, %q", err, rule.Warnings)
		}
		for refused, tried := range []*http.Rule{{Name: "r", Paths: rule.Paths, CEL: "new.n < 10"}, {Name: "r"}} {
			trial, err := Rules{}.Try(ctx, c, tried)
			if err != nil || trial.Judged != 2 || trial.Refused != refused {
				t.Errorf("%+v: %+v, %v", tried, trial, err)
			}
		}
	})
}
