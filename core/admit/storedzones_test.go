package admit

import (
	"strings"
	"testing"
)

func TestAStoredRuleWithAZoneOfTheMachineIsWeak(t *testing.T) {
	for _, keys := range []string{
		`"cel": "timestamp(newText).getHours('ZONE') < 9"`,
		`"checks": [{"cel": "timestamp(newText).getHours('ZONE') < 9"}]`,
		`"strict": true, "schema": {"items": {"x-kubernetes-validations": [{"rule": "timestamp(self).getHours('ZONE') < 9"}]}}`,
	} {
		for zone, weak := range map[string]bool{"Local": true, "posix/Europe/Berlin": true, "Europe/Berlin": false, "+01:00": false} {
			r, err := ParseRule("a", []byte(`{"paths": ["/a"], `+strings.ReplaceAll(keys, "ZONE", zone)+`}`))
			if err != nil {
				t.Fatal(err)
			}
			text, strict := r.firstWeakness()()
			if strings.Contains(text, zone+`" is no time zone`) != weak || strict {
				t.Errorf("%s with %s: %q, %v", keys, zone, text, strict)
			}
		}
	}
}
