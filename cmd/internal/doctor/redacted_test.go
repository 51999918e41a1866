package doctor

import (
	"fmt"
	"strings"
	"testing"
)

// The owner of a rule learns which command shows her the reason that the doctor hides.
func TestAHiddenReasonOfARuleNamesTheCommand(t *testing.T) {
	for want, rule := range map[string]Rule{
		"'grove validator denials' shows": {Failing: true, LastFault: "secret"},
		"'grove validator status' shows":  {Error: "secret"},
	} {
		var probe Probe
		probe.Rules = []Rule{rule}
		probe = probe.Redacted()
		var found Findings
		checkRules(&found, &probe)
		if text := fmt.Sprint(found); !strings.Contains(text, want) || strings.Contains(text, "secret") {
			t.Errorf("got %s, want %s", text, want)
		}
	}
}
