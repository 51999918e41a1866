package native

import (
	"fmt"
	"strings"
	"testing"
)

func TestRulesThatCompileSlowlyAreRefused(t *testing.T) {
	properties := func(n int, each string) []byte {
		var all []string
		for i := range n {
			all = append(all, strings.ReplaceAll(`"pN": `+each, "N", fmt.Sprint(i)))
		}
		return []byte(`{"properties": {` + strings.Join(all, ",") + `}}`)
	}
	for i, test := range []struct {
		rule Rule
		want string
	}{
		{Rule{Schema: properties(20_000, `{"$ref": "#/$defs/dN"}`)}, ""},
		{Rule{Schema: properties(30_000, `{}`)}, "it has 30002 objects"},
		{Rule{Builtin: "json-schema", Settings: properties(30_000, `true`)}, "it has 30002 objects"},
		{Rule{Schema: properties(1000, `{"$ref": "#/x/dN"}`)}, "outside $defs"},
		{Rule{Schema: []byte(`{"` + strings.Repeat("k", 50_000) + `": ` + string(properties(100, `{}`)) + `}`)}, "use shorter names"},
		{Rule{Schema: properties(500, `{"pattern": "^[a-z]{1,253}$"}`)}, ""},
		{Rule{Schema: properties(500, `{"pattern": "(a{10}){100}"}`)}, "repeats written out"},
		{Rule{Schema: properties(500, `{"patternProperties": {"a{1000}": true}}`)}, "repeats written out"},
		{Rule{CEL: `new.items.map(x, {x.name: [x.port]}).all(m, size(m) == 1)`}, ""},
		{Rule{CEL: "[1]" + strings.Repeat(".map(x, {x: x})", 40) + " == []"}, "nested too deeply"},
		{Rule{CEL: strings.Repeat("[", 60) + strings.Repeat("]", 60) + " == []"}, "nested too deeply"},
		{Rule{CEL: "optional.of(1)" + strings.Repeat(".optMap(x, {x: x})", 8) + ".hasValue()"}, "nested too deeply"},
		{Rule{CEL: "optional.of(1)" + strings.Repeat(".optMap(x, x)", 12) + ".hasValue()"}, "macros expanded"},
	} {
		if err := CheckNew(test.rule); (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("rule %d: got %v, want %q", i, err, test.want)
		}
	}
}
