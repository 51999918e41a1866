package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/plugins"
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

func TestVisibleFrontends(t *testing.T) {
	states := []plugins.State{{Name: "nats", LastError: "secret", Warning: "secret"}}
	for super, want := range map[bool]int{false: 0, true: 2} {
		if got := visibleFrontends(states, super); strings.Count(fmt.Sprint(got), "secret") != want || got[0].Warning == "" {
			t.Errorf("super %v: %+v", super, got)
		}
	}
}
