package render

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// parseJSON returns the value of a document, with its numbers as they are written.
func parseJSON(text string) (any, error) {
	text = strings.TrimPrefix(text, "\ufeff")
	if err := json.Unmarshal([]byte(text), new(json.RawMessage)); err != nil { // a Decoder would accept trailing text
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			err = fmt.Errorf("byte %d: %w", syntax.Offset, err)
		}
		return nil, err
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	return jsonValue(decoder, text)
}

// jsonValue reads the next value of a valid document. Decode would drop a repeated key, and replace invalid characters.
func jsonValue(d *json.Decoder, document string) (any, error) {
	start := d.InputOffset()
	token, err := d.Token()
	switch t := token.(type) {
	case json.Number:
		return withTruth(literal(t), number(t)), nil
	case string:
		source := document[start:d.InputOffset()]
		if n := strings.Count(t, "\ufffd"); n > 0 && n > strings.Count(source, "\ufffd")+strings.Count(strings.ToLower(source), `\ufffd`) {
			return nil, fmt.Errorf("byte %d: a string is not valid Unicode; store the document as UTF-8", start)
		}
	case json.Delim:
		items, fields := []any{}, map[string]any{}
		for d.More() {
			item, err := jsonValue(d, document)
			if key, _ := item.(string); err != nil || t == '[' {
				items = append(items, item)
			} else if _, repeated := fields[key]; repeated {
				err = fmt.Errorf("byte %d: the key %.100q is repeated; remove one of them", d.InputOffset(), key)
			} else {
				fields[key], err = jsonValue(d, document)
			}
			if err != nil {
				return nil, err
			}
		}
		_, err = d.Token()
		if t == '[' {
			return items, err
		}
		return fields, err
	}
	return token, err
}
