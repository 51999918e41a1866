package document

import (
	"strings"
	"testing"
)

func TestTheDirectiveOfYAML12(t *testing.T) {
	expect(t, Format{Name: "yaml"}, map[string]string{
		"%YAML 1.2\n---\na: no":                          `{"a":"no"}`,
		"\uFEFF# b\r\n\r\n%YAML  1.2 # c\r\n---\r\na: 1": `{"a":1}`,
		"'a\n%YAML 1.2\nb'":                              `"a %YAML 1.2 b"`,
		"%YAML 1.2\n---\na: 1\na: 2":                     "line 4: the mapping has",
		"%YAML 2.0\n---\na: 1":                           "incompatible",
	})
	expect(t, Format{Name: "yaml-documents"}, map[string]string{"%YAML 1.2\n---\n1\n...\n%YAML 1.2\n---\n2": "[1,2]"})
}

func TestDefaultsKeepTheDirective(t *testing.T) {
	got, err := Extend([]byte("%YAML 1.2\n---\n# why\na: no\n"), map[string]any{"a": "no", "b": true})
	if err != nil || string(got) != "%YAML 1.2\n---\n# why\na: no\nb: true\n" {
		t.Errorf("%q, %v", got, err)
	}
}

func TestTooManyAliasesNameTheirLine(t *testing.T) {
	data := "a: &a " + strings.Repeat("x", 5000) + "\nb: &b [*a]\nc: [" + strings.Repeat("*b,", 500) + "]"
	expect(t, Format{Name: "yaml"}, map[string]string{data: "line 3: its aliases make it too large"})
}
