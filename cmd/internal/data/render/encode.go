package render

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// converter copies a value for an encoder. It refuses a value whose text would be too long.
type converter struct {
	scalar func(any) (any, error)
	keys   yamlKeys // nil for JSON
	bytes  int
}

func (c *converter) convert(value any, depth int) (_ any, err error) {
	if n, ok := value.(*node); ok {
		value = n.Data()
	}
	text, _ := textOf(value)
	if t, ok := reveal(value).(tagged); ok {
		text = t.Value
	}
	c.bytes += 2*depth + len(text)
	if c.bytes > maxOutput {
		return nil, errTooLong
	}
	if list := reflect.ValueOf(reveal(value)); list.Kind() == reflect.Slice {
		items := make([]any, list.Len())
		for i := 0; i < len(items) && err == nil; i++ {
			items[i], err = c.convert(list.Index(i).Interface(), depth+1)
		}
		return items, err
	}
	fields, isMap := value.(map[string]any)
	if !isMap {
		return c.scalar(reveal(value))
	}
	byName, byKey := map[string]any{}, map[any]any{}
	for name, value := range fields {
		key, keyErr := c.convert(cmp.Or[any](c.keys[keyIn(fields, name)], name), 0)
		if value, err = c.convert(value, depth+1); err != nil || keyErr != nil {
			return nil, cmp.Or(err, keyErr)
		}
		byName[name], byKey[key] = value, value
	}
	if c.keys == nil {
		return byName, nil
	}
	return byKey, nil
}

func toJSON(indent string) func(any) (string, error) {
	return func(value any) (string, error) {
		value, err := (&converter{scalar: jsonScalar}).convert(value, 0)
		var text strings.Builder
		encoder := json.NewEncoder(&text)
		encoder.SetIndent("", indent)
		err = cmp.Or(err, encoder.Encode(value), checkLength(text.Len()))
		return strings.TrimSuffix(text.String(), "\n"), err
	}
}

// jsonScalar refuses a value that JSON lacks, or that readers of YAML disagree on.
func jsonScalar(value any) (_ any, err error) {
	if _, ok := value.(tagged); ok {
		value, err = printable(value)
	}
	switch v := value.(type) {
	case string:
		if !utf8.ValidString(v) {
			return nil, errNotUTF8
		}
	case number, literal:
		if n := numberOf(v); n != "" {
			return json.Number(n), nil
		}
		if text, _ := textOf(v); !strings.ContainsAny(text[1:], "-:") && text != "=" { // JSON has dates and times as strings
			return nil, fmt.Errorf("YAML's %s has no certain meaning in JSON; quote it, or write true, false or a decimal number", v)
		}
	}
	return value, err
}

// toYAML returns a document without its last line break, unless that belongs to a string.
func (keys yamlKeys) toYAML(value any) (string, error) {
	value, err := (&converter{scalar: yamlScalar, keys: keys}).convert(value, 0)
	if err != nil {
		return "", err
	}
	var text strings.Builder
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	err = cmp.Or(errors.Join(encoder.Encode(value), encoder.Close()), checkLength(text.Len()))
	trimmed := strings.TrimSuffix(text.String(), "\n")
	if strings.Contains(trimmed, "|\n") {
		whole, _ := yamlKeys{}.parse(text.String())
		if rest, _ := (yamlKeys{}).parse(trimmed); !reflect.DeepEqual(whole, rest) {
			return text.String(), err
		}
	}
	return trimmed, err
}

var (
	// fragileText matches the strings whose value in a block would depend on the indentation, or on the lines that follow.
	fragileText = regexp.MustCompile(`(?s)^\s.*\n|^\n|\n\n$|[\x{85}\x{2028}\x{2029}]`)
	// exponent matches a number with an exponent, which YAML 1.1 reads only with a dot and a sign.
	exponent = regexp.MustCompile(`^(-?\d+)(\.\d+)?[eE]([-+]?)(\d+)$`)
)

func yamlScalar(value any) (any, error) {
	switch v := value.(type) {
	case string:
		if utf8.ValidString(v) && (typedText.MatchString(v) || fragileText.MatchString(v)) {
			return quoted(v), nil
		}
	case number:
		if part := exponent.FindStringSubmatch(string(v)); part != nil {
			return literal(part[1] + cmp.Or(part[2], ".0") + "e" + cmp.Or(part[3], "+") + part[4]), nil
		}
		return literal(v), nil
	case tagged:
		if v.Kind != yaml.ScalarNode {
			return nil, fmt.Errorf("a list or map would lose its YAML tag %s; remove the tag", v.Tag)
		}
		n := &yaml.Node{Kind: v.Kind, Tag: v.Tag, Value: v.Value, Style: yaml.TaggedStyle}
		if v.Style != n.Style {
			n.Style |= yaml.DoubleQuotedStyle
		}
		return n, nil
	}
	return value, nil
}

// quoted is a string that toYAML writes in double quotes.
type quoted string

// MarshalYAML implements yaml.Marshaler.
func (q quoted) MarshalYAML() (any, error) {
	return &yaml.Node{Kind: yaml.ScalarNode, Value: string(q), Style: yaml.DoubleQuotedStyle}, nil
}

// MarshalYAML implements yaml.Marshaler.
func (l literal) MarshalYAML() (any, error) {
	return &yaml.Node{Kind: yaml.ScalarNode, Value: string(l)}, nil
}
