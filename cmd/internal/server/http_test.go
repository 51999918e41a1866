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
	if got := visibleRules(rules, nil, false)[0]; got.Name != "v" || got.LastFault != "" || got.LastDenial != nil {
		t.Errorf("%+v", got)
	}
	if got := visibleRules(rules, nil, true)[0]; got.LastFault == "" || got.LastDenial == nil {
		t.Errorf("super: %+v", got)
	}
}

// Everybody may change a rule with an open ACL, and so would get its trace.
func TestATraceNeedsALoginOrTheRightRules(t *testing.T) {
	rules := []admit.RuleStatus{{Name: "v", LastTrace: "panic: secret"}}
	address := sdk.Identity{Scheme: "ip", ID: "192.0.2.1"}
	for _, caller := range []struct {
		who           []sdk.Identity
		trusted, sees bool
	}{
		{nil, false, false},
		{[]sdk.Identity{address, sdk.Anyone}, false, false},
		{nil, true, true},
		{[]sdk.Identity{address, {Scheme: sdk.SchemeSASL, ID: "ruby"}}, false, true},
	} {
		if got := visibleRules(rules, caller.who, caller.trusted)[0].LastTrace; (got != "") != caller.sees {
			t.Errorf("%+v gets %q", caller, got)
		}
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
