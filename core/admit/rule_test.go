package admit

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// A rule for one folder of each team does not limit the deletes in their other folders.
func TestARuleReachesOnlyThePathsOfItsPattern(t *testing.T) {
	for _, test := range []struct {
		pattern, path string
		want          bool
	}{
		{"/teams/*/config/*", "/", true},
		{"/teams/*/config/*", "/teams/a", true},
		{"/teams/*/config/*", "/teams/a/config/b", true},
		{"/teams/*/config/*", "/teams/a/jobs", false},
		{"/teams/*/config/*", "/team", false},
		{"/teams/**/config", "/teams/a/jobs", true},
		{"/teams/a*/config", "/teams/ab/config", true},
	} {
		r := &active{Rule: &Rule{Paths: []string{test.pattern}}}
		if got := r.reaches(test.path); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}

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
			report := r.firstWeakness()()
			if strings.Contains(report.text, zone+`" is no time zone`) != weak || report.upgradable || report.accepted {
				t.Errorf("%s with %s: %+v", keys, zone, report)
			}
		}
	}
}

// FuzzParseRule looks for contents of rule nodes that are not read as they are written again, or that cannot be matched
// with paths; what is no rule must be salvaged or left alone, and either must end.
func FuzzParseRule(f *testing.F) {
	digest := strings.Repeat("ab", 32)
	f.Add(fmt.Appendf(nil, `{"module":%q,"paths":["/config/**","/a/*-x"],"kinds":["set"],"mode":"audit","reads":"tree","settings":{"a":1}}`, digest), "/config/a")
	f.Add(fmt.Appendf(nil, `{"module":%q,"paths":["/"],"on_error":"allow","super":"bypass","order":-1,"fuel":7,"settings":"text"}`, digest), "/")
	f.Add([]byte(`{"paths":["/a/**/b/**/c"],"from":"the future"}`), "/a/b/c")
	f.Fuzz(func(t *testing.T, data []byte, path string) {
		op := &sdk.Op{Kind: sdk.OpSetData, Path: path}
		rule, err := ParseRule("r", data)
		if err != nil {
			if rule = salvage("r", data); rule != nil {
				rule.touches(op)
			}
			return
		}
		rule.touches(op)
		written, err := json.Marshal(rule)
		if err != nil {
			t.Fatal(err)
		}
		again, err := ParseRule("r", written)
		if err != nil {
			t.Fatalf("%s is no rule: %v", written, err)
		}
		if !reflect.DeepEqual(again.globs, rule.globs) || again.key() != rule.key() || again.touches(op) != rule.touches(op) {
			t.Fatalf("%s read again is another rule", written)
		}
	})
}
