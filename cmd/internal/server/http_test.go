package server

import (
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// The last denial of a rule names a node and quotes its data, so only a superuser gets it.
func TestVisibleRules(t *testing.T) {
	rules := []admit.RuleStatus{{Name: "v", LastFault: "panic: secret", LastDenial: &sdk.Denial{Path: "/private"}}}
	if got := visibleRules(rules, false)[0]; got.Name != "v" || got.LastFault != "" || got.LastDenial != nil {
		t.Errorf("%+v", got)
	}
	if got := visibleRules(rules, true)[0]; got.LastFault == "" || got.LastDenial == nil {
		t.Errorf("super: %+v", got)
	}
}

func TestSASLIdentity(t *testing.T) {
	users := []sasl.User{{Name: "bob", Password: "right"}}
	if got := saslIdentity(users, "bob", "right"); len(got) != 1 || got[0].ID != "bob" {
		t.Errorf("%v", got)
	}
	for _, wrong := range [][2]string{{"bob", "wrong"}, {"bob", ""}, {"ann", "right"}} {
		if got := saslIdentity(users, wrong[0], wrong[1]); got != nil {
			t.Errorf("%v: %v", wrong, got)
		}
	}
}
