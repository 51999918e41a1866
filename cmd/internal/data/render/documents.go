package render

import (
	"encoding/json"
	"errors"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"
)

// parseJSON returns the value of a document, with its numbers as number and zero.
func parseJSON(text string) (value any, err error) {
	text = strings.TrimPrefix(text, "\ufeff")
	if err := json.Unmarshal([]byte(text), new(json.RawMessage)); err != nil { // a Decoder would accept trailing text
		return nil, err
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	err = decoder.Decode(&value)
	return withNumbers(value), err
}

func withNumbers(value any) any {
	switch v := value.(type) {
	case json.Number:
		return numberOf(v)
	case []any:
		for i := range v {
			v[i] = withNumbers(v[i])
		}
	case map[string]any:
		for key := range v {
			v[key] = withNumbers(v[key])
		}
	}
	return value
}

// parseYAML returns the same types as parseJSON. Scalars that JSON cannot express, such as dates and 0644, stay strings.
func parseYAML(text string) (any, error) {
	var document yaml.Node
	decoder := yaml.NewDecoder(strings.NewReader(text))
	switch err := decoder.Decode(&document); {
	case errors.Is(err, io.EOF):
		return nil, nil
	case err != nil:
		return nil, err
	case !errors.Is(decoder.Decode(new(yaml.Node)), io.EOF):
		return nil, errors.New("the text has more than one YAML document")
	}
	if err := document.Decode(new(any)); err != nil { // only a single call of Decode limits the expansion of aliases
		return nil, err
	}
	var v *yamlValue
	err := document.Decode(&v)
	return v.get(), err
}

// yamlValue decodes a YAML node. A null is a nil pointer.
type yamlValue struct{ value any }

func (v *yamlValue) get() any {
	if v == nil {
		return nil
	}
	return v.value
}

// UnmarshalYAML implements yaml.Unmarshaler.
func (v *yamlValue) UnmarshalYAML(n *yaml.Node) (err error) {
	switch tag := n.ShortTag(); {
	case n.Kind == yaml.MappingNode:
		var fields map[string]*yamlValue
		err = n.Decode(&fields)
		values := make(map[string]any, len(fields))
		for key, field := range fields {
			values[key] = field.get()
		}
		v.value = values
	case n.Kind == yaml.SequenceNode:
		var items []*yamlValue
		err = n.Decode(&items)
		values := make([]any, len(items))
		for i, item := range items {
			values[i] = item.get()
		}
		v.value = values
	case tag == "!!bool" || tag == "!!binary":
		err = n.Decode(&v.value)
	case (tag == "!!int" || tag == "!!float") && json.Valid([]byte(n.Value)):
		v.value = numberOf(json.Number(n.Value))
	default:
		v.value = n.Value
	}
	return err
}

func toJSON(value any) (string, error) {
	text, err := json.Marshal(value)
	return string(text), err
}

func toJSONPretty(value any) (string, error) {
	text, err := json.MarshalIndent(value, "", "  ")
	return string(text), err
}

func toYAML(value any) (string, error) {
	var text strings.Builder
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	err := errors.Join(encoder.Encode(value), encoder.Close())
	return strings.TrimSuffix(text.String(), "\n"), err
}
