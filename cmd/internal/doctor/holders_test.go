package doctor

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core"
)

func TestDoctorNamesWhoFillsTheStore(t *testing.T) {
	ann := func(amount int64) core.Holder {
		return core.Holder{Name: "ann", Amount: amount << 10, Limit: 100 << 10}
	}
	shop := core.Holder{Name: "shop", Amount: 50 << 10, Limit: 100 << 10}
	for want, holders := range map[string]core.Holders{
		"":                       {Sessions: ann(79), Leases: ann(79), LeaseBytes: ann(79), Space: shop, Data: 79 << 10},
		"ann has 81920 sessions": {Sessions: ann(80)},
		"ann has 81920 leases":   {Leases: ann(80)},
		"the leases of ann take": {LeaseBytes: ann(100)},
		"the space shop of ann fills the store most: it has 50 of 90 KiB": {Space: shop, SpaceOwner: "ann", Data: 90 << 10},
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
