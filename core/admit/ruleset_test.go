package admit

import (
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// An instance may remember a node that only the author of the other rule may read.
func TestOnlyEquallyTrustedAuthorsShareInstances(t *testing.T) {
	group := func(operator bool, who ...sdk.Identity) string {
		rule := &Rule{Name: "r", Module: "digest"}
		newRuleset(1, nil).place(rule, operator, who)
		return rule.instanceGroup()
	}
	ann, ben := sdk.Identity{Scheme: sdk.SchemeSASL, ID: "ann"}, sdk.Identity{Scheme: sdk.SchemeSASL, ID: "ben"}
	if group(false, ann) == group(false, ben) || group(false, ann) == group(true, ann) || group(false) == group(true) {
		t.Error("authors with different permissions share instances")
	}
	if group(false, ann) != group(false, sdk.Anyone, ann) || group(true, ann) != group(true, ben) {
		t.Error("the rules of one user, or of two operators, share no instances")
	}
}
