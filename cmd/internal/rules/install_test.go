package rules

import (
	"errors"
	"testing"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// A plan of one rule depends on that rule alone.
func TestOnlyAChangeOfTheSameRuleStopsAnEdit(t *testing.T) {
	for rival, want := range map[string]error{"b": nil, "a": sdk.CodeBadVersion} {
		withDeployer(t, func(d deployer) {
			d.must(d.prepare(positive, "a", "b").Apply(d.Context(), d.c, false))
			err := Edit(d.Context(), d.c, "a", func(current []byte) ([]byte, error) {
				d.must(Install(d.Context(), d.c, d.rule(rival, negative), nil))
				return withMode(current, "off")
			})
			a, readErr := Read(d.Context(), d.c, "a")
			d.must(readErr)
			if !errors.Is(err, want) || (a.Mode == admit.Off) != (want == nil) {
				d.Errorf("after a change of %s: %v, and the mode is %s", rival, err, a.Mode)
			}
		})
	}
}

func TestInstallAndApplyUndoEachOther(t *testing.T) {
	withDeployer(t, func(d deployer) {
		d.must(Install(d.Context(), d.c, d.rule("a", positive), nil))
		d.must(d.prepare(negative, "a").Apply(d.Context(), d.c, false))
		d.must(Edit(d.Context(), d.c, "a", Rollback))
		d.has(positive, "a")

		d.must(Install(d.Context(), d.c, d.rule("a", `"cel": "new == 0"`), nil))
		d.must(Edit(d.Context(), d.c, "a", Rollback))
		d.has(positive, "a")
	})
}
