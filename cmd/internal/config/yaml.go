package config

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

// decodeSettings decodes YAML with values of the configuration. A scalar is the text as written: 1.10 is not 1.1, nor
// 007 the number 7. Only what is below a key named config, which belongs to a frontend, has the types of YAML.
func decodeSettings(text string, into any) error {
	text = margin.ReplaceAllStringFunc(text, func(blanks string) string { return strings.ReplaceAll(blanks, "\u00A0", " ") })
	document, err := parse.YAMLDocument(text)
	if err != nil || document == nil {
		return err
	}
	asWritten(document)
	return document.Decode(into)
}

// margin is what stands before the value in each line. In text that was copied from a web page it can have blanks that YAML
// does not take for blanks.
var margin = regexp.MustCompile(`(?m)^[ \x{A0}]*(?:-[ \x{A0}]+)?(?:[\w.]+:[ \x{A0}]+)?`)

func asWritten(n *yaml.Node) {
	if n.Kind == yaml.ScalarNode && n.ShortTag() != "!!null" && n.ShortTag() != "!!merge" {
		n.Tag, n.Style = "!!str", yaml.DoubleQuotedStyle
	}
	for i, child := range n.Content {
		if n.Kind != yaml.MappingNode || i%2 == 0 || n.Content[i-1].Value != "config" {
			asWritten(child)
		}
	}
}

// twice is a key that a document has both as a section with a key and with a dot, or "".
func twice(section map[string]any, above string, seen map[string]bool) string {
	for _, name := range slices.Sorted(maps.Keys(section)) {
		key := above + name
		if inner, ok := section[name].(map[string]any); ok {
			if found := twice(inner, key+".", seen); found != "" {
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
