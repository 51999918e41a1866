package doctor

import (
	"strings"
	"testing"
)

func TestEdition1IsNoWarningAndAModuleHidesNoOtherRule(t *testing.T) {
	plain := Rule{Name: "shop:m", Outdated: "differs", Updatable: true}
	module := plain
	module.KeepsEdition = true
	probe := Probe{Vitals: Vitals{Rules: []Rule{module, plain}}}.Redacted()
	for _, name := range []string{"NAME", "shop:m"} {
		var found Findings
		checkEditions(&found, []Probe{probe, probe})
		if len(found) != 2 || found[0].State != OK || found[1].State != OK || !strings.Contains(found[0].Text, "upgrade "+name) {
			t.Errorf("%s: %+v", name, found)
		}
		probe.NameRules([]ReadableRule{{Rule: plain, Module: "digest"}})
	}
}
