package doctor

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

func TestDoctorNamesEachOwnerOnceWithItsFullestMember(t *testing.T) {
	member := func(watches int64) Probe {
		return Probe{Vitals: Vitals{Serving: true, Accounts: Accounts{NearLimit: []usage.Use{
			{Resource: "watches", User: "ann", Amount: watches, Limit: 10}, {Resource: usage.Nodes, Space: "shop", Amount: 4, Limit: 5},
		}}}}
	}
	expect := func(space, user string, probes ...Probe) {
		t.Helper()
		var found Findings
		checkAccounts(&found, probes)
		if len(found) != 2 || found[0].Text != space+" is at 80 % of its limit of nodes: 4 of 5" ||
			found[1].Text != user+" is at 90 % of its limit of watches: 9 of 10" {
			t.Errorf("for %s and %s: %+v", space, user, found)
		}
	}
	first, second := member(8), member(9)
	expect("a space", "a user", first.Redacted(), second.Redacted())
	expect("a space", "the user ann", second.RedactedFor("ann", nil))
	expect("the space shop", "a user", second.RedactedFor("bob", []usage.Use{{Resource: usage.Roles, Space: "shop"}}))
	unreported := member(9)
	unreported.Accounts.NearLimit = unreported.Accounts.NearLimit[1:]
	expect("a space", "the user ann", unreported.RedactedFor("ann", second.Accounts.NearLimit[:1]))
	expect("the space shop", "the user ann", first, second)
}

func TestDoctorNamesWhoFillsTheStore(t *testing.T) {
	shop := core.Holder{Name: "shop", Amount: 50 << 10, Limit: 100 << 10}
	for want, holders := range map[string]core.Holders{
		"": {Space: shop, Data: 79 << 10},
		"the space shop of ann is the largest in the store: it has 50 of 90 KiB": {Space: shop, SpaceOwner: "ann", Data: 90 << 10},
	} {
		probe := Probe{Vitals: Vitals{Serving: true, Accounts: Accounts{Holders: holders}}}
		var found, redacted Findings
		checkAccounts(&found, []Probe{probe})
		checkAccounts(&redacted, []Probe{probe.Redacted()})
		if want == "" && len(found) == 0 {
			continue
		}
		if want == "" || len(found) != 1 || !strings.HasPrefix(found[0].Text, want) {
			t.Errorf("want %q, got %+v", want, found)
		}
		if len(redacted) != 1 || strings.Contains(redacted[0].Text, "ann") || strings.Contains(redacted[0].Text, "shop") {
			t.Errorf("another team sees %+v", redacted)
		}
	}
}
