package validator

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/core/admit"
)

// The findings of doctor send a team to this table for the cause.
func TestStatusTableShowsEachCause(t *testing.T) {
	const cause = "it compares a hash"
	for _, rule := range []admit.RuleStatus{
		{Error: cause},
		{Ready: true, Weak: cause},
		{Ready: true, Weak: cause, NearLimit: "fuel"},
		{Ready: true, NearLimit: cause},
		{Ready: true, Failing: true, LastFault: cause},
	} {
		var table strings.Builder
		err := printRules(&cli.Output{Stdout: &table}, []admit.RuleStatus{rule})
		if err != nil || !strings.Contains(table.String(), cause) {
			t.Errorf("%+v: got %q, %v", rule, table.String(), err)
		}
	}
}
