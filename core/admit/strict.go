package admit

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// ErrTwice is the error of [CheckJSON] for an object that has a key two times. Programs differ in which of the two counts.
var ErrTwice = errors.New("the object has this key twice")

// CheckJSON returns an error that names the line if text is not one JSON value, or if one of its objects has a key twice.
func CheckJSON(text []byte) error {
	var value json.RawMessage
	if err := json.Unmarshal(text, &value); err != nil {
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			return fmt.Errorf("line %d: %w", lineAt(text, syntax.Offset), err)
		}
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := noneTwice(decoder); err != nil {
		return fmt.Errorf("line %d: %w", lineAt(text, decoder.InputOffset()), err)
	}
	return nil
}

func lineAt(text []byte, offset int64) int {
	return 1 + bytes.Count(text[:min(int(offset), len(text))], []byte("\n"))
}

// noneTwice reads a value of valid JSON, to the end of the object or list if it is one.
func noneTwice(decoder *json.Decoder) error {
	token, err := decoder.Token()
	if err != nil {
		return err
	}
	opening, nested := token.(json.Delim)
	if !nested {
		return nil
	}
	seen := map[string]bool{}
	for decoder.More() {
		if opening == '{' {
			token, err := decoder.Token()
			if err != nil {
				return err
			}
			key, _ := token.(string)
			if seen[key] {
				return fmt.Errorf("%q: %w", key, ErrTwice)
			}
			seen[key] = true
		}
		if err := noneTwice(decoder); err != nil {
			return err
		}
	}
	_, err = decoder.Token()
	return err
}

// ruleKeys are the keys of a rule, in the letters in which they are written.
var ruleKeys = func() (keys []string) {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Rule]()) {
		if key, _, _ := strings.Cut(field.Tag.Get("json"), ","); key != "" && key != "-" {
			keys = append(keys, key)
		}
	}
	return keys
}()

// checkRuleText refuses what [ParseRule] reads although its author may have meant another thing: a key that is there twice
// or in capital letters, and text behind the rule. It is for new rules: those in force stay in force.
func checkRuleText(data []byte) error {
	if err := CheckJSON(data); err != nil {
		return err
	}
	var all map[string]json.RawMessage
	if err := json.Unmarshal(data, &all); err != nil {
		return errors.New("a rule must be an object")
	}
	for key := range all {
		if !slices.Contains(ruleKeys, key) {
			return fmt.Errorf("a rule has no key %.40q", key)
		}
	}
	return nil
}
