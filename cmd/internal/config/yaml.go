package config

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

// decodeSettings decodes YAML, and keeps each scalar as the text that the user wrote: 1.10 does not become 1.1, nor 007 the
// number 7. Only the values below a key named config, which belong to a frontend, get YAML's types.
func decodeSettings(text string, into any) error {
	document, err := parse.YAMLDocument(withPlainMargin(text))
	if err != nil || document == nil {
		return err
	}
	keepAsText(document)
	return document.Decode(into)
}

// margin matches the indentation and the key at the start of each line. Text that was copied from a web page can have
// no-break spaces there, which YAML does not treat as spaces.
var margin = regexp.MustCompile(`(?m)^[ \x{A0}]*(?:-[ \x{A0}]+)?(?:[\w.]+:[ \x{A0}]+)?`)

func withPlainMargin(text string) string {
	return margin.ReplaceAllStringFunc(text, func(blanks string) string { return strings.ReplaceAll(blanks, "\u00A0", " ") })
}

// keepAsText marks the scalars in n as strings, except those below a key named config.
func keepAsText(n *yaml.Node) {
	if n.Kind == yaml.ScalarNode && n.ShortTag() != "!!null" && n.ShortTag() != "!!merge" {
		n.Tag, n.Style = "!!str", yaml.DoubleQuotedStyle
	}
	for i, child := range n.Content {
		if n.Kind != yaml.MappingNode || i%2 == 0 || n.Content[i-1].Value != "config" {
			keepAsText(child)
		}
	}
}

// duplicateKey returns a key that a document sets twice, once inside a section and once with a dotted name. It returns "" if
// there is none.
func duplicateKey(section map[string]any, prefix string, seen map[string]bool) string {
	for _, name := range slices.Sorted(maps.Keys(section)) {
		key := prefix + name
		if inner, ok := section[name].(map[string]any); ok {
			if found := duplicateKey(inner, key+".", seen); found != "" {
				return found
			}
			continue
		}
		if seen[key] {
			return key
		}
		seen[key] = true
	}
	return ""
}
