// Package document parses the data of a node, in JSON or YAML, into the values of schema.ParseJSON.
package document

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/big"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/sdk/validators/schema"
)

// Parser returns the function that parses data of a format: json, yaml, or "" for either. With "", data that begins as an
// object, a list or a string of JSON must be JSON, so that a mistake in it does not pass as YAML.
func Parser(format string) func(data []byte) (any, error) {
	return func(data []byte) (value any, err error) {
		if len(data) > maxSize {
			return nil, fmt.Errorf("must have at most %d MiB, or a rule cannot parse it", maxSize>>20)
		}
		name := "JSON"
		if format == "json" || format == "" && meantAsJSON(data) {
			value, err = schema.ParseJSON(data)
		} else {
			name = "YAML"
			value, err = parseYAML(data)
		}
		if err == nil {
			return value, nil
		}
		if format == "" && (name == "YAML" || len(data) == 0) {
			name = "JSON or YAML"
		}
		return nil, fmt.Errorf("must be %s: %w", name, err)
	}
}

// maxSize limits a document, whose values can take fifty times its bytes.
const maxSize = 16 << 20

func meantAsJSON(data []byte) bool {
	text := bytes.TrimLeft(data, "\uFEFF \t\r\n")
	return len(text) == 0 || strings.IndexByte(`{["`, text[0]) >= 0 || json.Valid(data)
}

// Aliases may add this many values, and bytes of text, to those that the data spells out.
const maxAliased = 1 << 20

func parseYAML(data []byte) (any, error) {
	if !utf8.Valid(data) {
		return nil, errors.New("the data is not UTF-8")
	}
	var root yaml.Node
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	switch err := decoder.Decode(&root); {
	case errors.Is(err, io.EOF):
		return nil, errors.New("there is no data")
	case err != nil:
		return nil, errors.New(strings.TrimPrefix(err.Error(), "yaml: "))
	case !errors.Is(decoder.Decode(new(yaml.Node)), io.EOF):
		return nil, errors.New("there is more than one document")
	}
	c := converter{room: 2*len(data) + min(100*len(data), maxAliased)}
	return c.value(root.Content[0], 0)
}

// converter turns YAML nodes into values. The library's own conversion takes quadratic time for the keys of a mapping.
type converter struct {
	room int // for values and bytes of text
}

func (c *converter) value(n *yaml.Node, depth int) (any, error) {
	if c.room -= 1 + len(n.Value); c.room < 0 {
		return nil, errors.New("its aliases make it too large")
	}
	switch {
	case n.Kind == yaml.AliasNode:
		return c.value(n.Alias, depth)
	case n.Kind == yaml.ScalarNode:
		return scalar(n)
	case depth == schema.MaxDepth:
		return nil, schema.ErrTooDeep
	case n.Kind == yaml.MappingNode:
		return c.mapping(n, depth+1)
	}
	list := make([]any, len(n.Content))
	for i, item := range n.Content {
		var err error
		if list[i], err = c.value(item, depth+1); err != nil {
			return nil, err
		}
	}
	return list, nil
}

func (c *converter) mapping(n *yaml.Node, depth int) (any, error) {
	object := make(map[string]any, len(n.Content)/2)
	var merged []any
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		c.room -= len(key.Value)
		value, err := c.value(n.Content[i+1], depth)
		_, twice := object[key.Value]
		switch list, isList := value.([]any); {
		case err != nil:
			return nil, err
		case key.Kind != yaml.ScalarNode:
			return nil, fmt.Errorf("line %d: a key must be a text or a number", key.Line)
		case key.ShortTag() == "!!merge" && isList:
			merged = append(merged, list...)
		case key.ShortTag() == "!!merge":
			merged = append(merged, value)
		case twice:
			return nil, fmt.Errorf("line %d: the mapping has the key %.100q twice", key.Line, key.Value)
		default:
			object[key.Value] = value
		}
	}
	for _, each := range merged {
		defaults, ok := each.(map[string]any)
		if !ok {
			return nil, fmt.Errorf("line %d: << must name a mapping", n.Line)
		}
		for key, value := range defaults {
			if _, own := object[key]; !own {
				object[key] = value
			}
		}
	}
	return object, nil
}

// largeInteger returns all digits of a number that the library has rounded to a double, if it is a large one.
func largeInteger(text string, rounded float64) (json.Number, bool) {
	if math.Abs(rounded) < 1<<53 || len(text) > maxDigits {
		return "", false
	}
	text = strings.TrimPrefix(strings.ReplaceAll(text, "_", ""), "+")
	if whole, ok := new(big.Int).SetString(text, 10); ok {
		return json.Number(whole.String()), true
	}
	_, err := schema.ParseJSON([]byte(text))
	return json.Number(text), err == nil
}

// maxDigits limits the text that largeInteger parses. A double has up to 309 digits, with _ between them in YAML.
const maxDigits = 1000

// scalar converts null, booleans and numbers. Everything else, also a date, is text.
func scalar(n *yaml.Node) (any, error) {
	switch n.ShortTag() {
	case "!!null", "!!bool", "!!int", "!!float":
	default:
		return n.Value, nil
	}
	var value any
	if err := n.Decode(&value); err != nil {
		return nil, fmt.Errorf("line %d: the value does not fit its tag", n.Line)
	}
	switch number := value.(type) {
	case nil, bool:
		return value, nil
	case float64:
		if math.IsInf(number, 0) || math.IsNaN(number) {
			return nil, fmt.Errorf("line %d: JSON has no number %s", n.Line, n.Value)
		}
		if digits, ok := largeInteger(n.Value, number); ok {
			return digits, nil
		}
		if text := fmt.Sprint(number); !strings.ContainsAny(text, ".e") {
			return json.Number(text + ".0"), nil
		}
	}
	return json.Number(fmt.Sprint(value)), nil
}
