package parse

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

func numbered(n int, format string) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, format, i, i+1)
	}
	return text.String()
}

func mostKeys(n *yaml.Node) (most int) {
	if n.Kind == yaml.MappingNode {
		most = len(n.Content) / 2
	}
	for _, child := range n.Content {
		most = max(most, mostKeys(child))
	}
	return most
}

// TestALargeMappingKeepsItsMeaning: the library sees only small mappings, and decodes the same values.
func TestALargeMappingKeepsItsMeaning(t *testing.T) {
	text := "base: &base {k700: old, more: 1}\nwide:\n  <<: *base\n  none:\n" + numbered(1000, "  k%d: %d\n")
	var got, want any
	document, err := YAMLDocument(text)
	if err != nil || mostKeys(document) > partKeys {
		t.Fatalf("the library would get a large mapping, or: %v", err)
	}
	if document.Decode(&got) != nil || yaml.Unmarshal([]byte(text), &want) != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %.200s", fmt.Sprint(got))
	}
}

func TestCostlyYAMLIsRefusedInOneLine(t *testing.T) {
	for want, text := range map[string]string{
		`line 2: mapping key "k" already defined at line 1`: strings.Repeat("k: 1\n", 1000),
		"the aliases make the file more than":               "- &a0 x\n" + numbered(60, "- &a%[2]d [*a%[1]d, *a%[1]d]\n"),
		"100 times as large":                                "- &a " + strings.Repeat("x", 100_000) + "\n" + strings.Repeat("- *a\n", 1000),
		"nested more than 200 levels":                       strings.Repeat("[", 500) + strings.Repeat("]", 500),
		"line 202: the value is nested":                     "- &a0 x\n" + numbered(500, "- &a%[2]d [*a%[1]d]\n"),
		"contains itself":                                   "&a [*a]",
	} {
		if _, err := YAMLDocument(text); err == nil || !strings.Contains(err.Error(), want) || len(err.Error()) > 100 {
			t.Errorf("got %.200v, want %s", err, want)
		}
	}
}
