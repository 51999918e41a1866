package validator

import (
	"encoding/json"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

// caseData holds the data of a node in a file of test cases. A mapping or a list becomes JSON, and any other value stays as
// it is written.
type caseData string

// UnmarshalYAML implements yaml.Unmarshaler.
func (d *caseData) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind == yaml.ScalarNode {
		return n.Decode((*string)(d))
	}
	text, err := nodeToJSON(n)
	*d = caseData(text)
	return err
}

// nodeToJSON returns a value of YAML as JSON.
func nodeToJSON(n *yaml.Node) (json.RawMessage, error) {
	value, err := parse.YAMLValue(n)
	if err != nil {
		return nil, err
	}
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	err = encoder.Encode(value)
	return json.RawMessage(strings.TrimSuffix(text.String(), "\n")), err
}

// sameData reports whether two texts are equal, or are objects or lists in JSON or YAML with the same values.
func sameData(a, b string) bool {
	first := canonicalData(a)
	return a == b || first != "" && first == canonicalData(b)
}

// canonicalData returns an object or a list as JSON with sorted keys, and "" for other data.
func canonicalData(data string) string {
	document, err := parse.YAMLDocument(data)
	if err != nil || document == nil || document.Content[0].Kind == yaml.ScalarNode {
		return ""
	}
	shortenFractions(document)
	text, _ := nodeToJSON(document) // empty after an error
	return string(text)
}
