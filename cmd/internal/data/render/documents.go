package render

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"
)

// parseJSON returns the value of a document, with its numbers as number and zero.
func parseJSON(text string) (value any, err error) {
	text = strings.TrimPrefix(text, "\ufeff")
	if err := json.Unmarshal([]byte(text), new(json.RawMessage)); err != nil { // a Decoder would accept trailing text
		return nil, withOffset(err)
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	err = decoder.Decode(&value)
	return withNumbers(value), err
}

func withOffset(err error) error {
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return fmt.Errorf("byte %d: %w", syntax.Offset, err)
	}
	return err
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

func toJSON(value any) (string, error) {
	text, err := json.Marshal(value)
	return string(text), cmp.Or(err, checkLength(len(text)))
}

func toJSONPretty(value any) (string, error) {
	text, err := json.MarshalIndent(value, "", "  ")
	return string(text), cmp.Or(err, checkLength(len(text)))
}

func toYAML(value any) (string, error) {
	var text strings.Builder
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	err := errors.Join(encoder.Encode(value), encoder.Close())
	return strings.TrimSuffix(text.String(), "\n"), cmp.Or(err, checkLength(text.Len()))
}
