package document

import (
	"strings"
	"testing"
)

func TestAmbiguousYAML(t *testing.T) {
	for data, want := range map[string]string{
		"tls: off":              `line 1: off is a string for the rule, but false in YAML 1.1: write false or "off"`,
		"a:\r\n- NO # Norway":   "line 2: NO is a string",
		"\uFEFFon: push":        `but true in YAML 1.1: write "on"`,
		"a: 1\n---\nb: &x y":    "line 3: y is",
		`a: {"b":yes}`:          "yes is",
		"a: [x,1:30]":           `a number in base 60 in YAML 1.1: write "1:30"`,
		"a: 010":                `010 is 8 for the rule, but a decimal number in YAML 1.2: write 8 or "010"`,
		"010: a":                "010 is a string for the rule, but a number in YAML 1.1",
		"a: 1_000":              "1000 for the rule, but a string in YAML 1.2",
		"a: 0o17":               "15 for the rule, but a string in YAML 1.1",
		"a: 08":                 "a string in YAML 1.1",
		"a: 1e30":               "a string in YAML 1.1: write 1.0e+30",
		"a: 1e-9":               "write 1.0e-9 or",
		"a: [on, on, on, on]":   "; and 1 more",
		"a: 'off'\nb: !!str no": "",
		"a: |\n  off\n# b: no":  "",
		"n: no way\n80: oN":     "",

		"a: [0, 007, 0x1F, -0.5, 1.0e-09, 8080:80, true, 1.2.3, 2020-01-01]": "",
	} {
		got := Format{Name: "yaml-documents"}.Ambiguities([]byte(data))
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q: got %q, want %q", data, got, want)
		}
	}
}

func TestTheDefaultFormatWarnsOnlyOfYAMLCollections(t *testing.T) {
	for data, want := range map[string]bool{"": false, "off": false, `{"a": 1e3}`: false, "a: 1e3": true} {
		if got := (Format{}).Ambiguities([]byte(data)); (got != "") != want {
			t.Errorf("%q: %q", data, got)
		}
	}
}

var usualYAML = []byte("# turn it off\nttl: 30\nlisten: 10.0.0.1:5432\ntls: \"off\"\nratio: 0.5\nmemory: 512Mi\nhosts: [a, b]\nok: true\n")

func TestUsualYAMLIsNotParsedAgain(t *testing.T) {
	if allocations := testing.AllocsPerRun(10, func() { Format{Name: "yaml"}.Ambiguities(usualYAML) }); allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func BenchmarkAmbiguities(b *testing.B) {
	b.Run("scan", func(b *testing.B) {
		for b.Loop() {
			Format{}.Ambiguities(usualYAML)
		}
	})
	b.Run("parse", func(b *testing.B) {
		for b.Loop() {
			_, _ = parseJSONOrYAML(usualYAML) // only the time matters
		}
	})
}
