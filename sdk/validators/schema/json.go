package schema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// These limits keep the time for a document linear in its size.
const (
	MaxDepth    = 100 // of lists and objects inside each other
	maxDigits   = 400 // characters of a number
	maxExponent = 400
)

// ErrTooDeep is the error for a document that is nested more deeply than MaxDepth.
var ErrTooDeep = fmt.Errorf("it is nested more than %d levels deep", MaxDepth)

// ParseJSON returns the value of a JSON document: nil, a bool, a string, a json.Number, an []any or a map[string]any. It
// refuses an object that has a key twice, because programs differ in which of the two counts.
func ParseJSON(data []byte) (any, error) {
	switch {
	case len(data) == 0:
		return nil, errors.New("there is no data")
	case !utf8.Valid(data):
		return nil, fmt.Errorf("line %d: the data is not UTF-8", firstInvalidLine(data))
	case bytes.HasPrefix(data, []byte("\uFEFF")):
		return nil, errors.New("the data begins with a byte-order mark")
	case !json.Valid(data):
		return nil, syntaxError(data)
	}
	p := parser{text: string(data)}
	value, err := p.value(0)
	if err != nil {
		return nil, fmt.Errorf("line %d: %w", 1+strings.Count(p.text[:p.at], "\n"), err)
	}
	return value, nil
}

// firstInvalidLine returns the number of the first line that is not UTF-8.
func firstInvalidLine(data []byte) (number int) {
	for line := range bytes.Lines(data) {
		number++
		if !utf8.Valid(line) {
			break
		}
	}
	return number
}

func syntaxError(data []byte) error {
	err := json.Unmarshal(data, new(json.RawMessage))
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return fmt.Errorf("line %d: %w", 1+bytes.Count(data[:min(int(syntax.Offset), len(data))], []byte("\n")), err)
	}
	return err
}

// parser builds the value of a text that is known to be valid JSON. Package json neither reports a repeated key nor limits
// the depth.
type parser struct {
	text string
	at   int
}

// next skips white space and separators, and returns the byte that follows.
func (p *parser) next() byte {
	for b := p.text[p.at]; b <= ' ' || b == ',' || b == ':'; b = p.text[p.at] {
		p.at++
	}
	return p.text[p.at]
}

func (p *parser) value(depth int) (any, error) {
	switch first := p.next(); {
	case first == '"':
		return p.string()
	case (first == '{' || first == '[') && depth == MaxDepth:
		return nil, ErrTooDeep
	case first == '{':
		return p.object(depth + 1)
	case first == '[':
		return p.list(depth + 1)
	}
	start := p.at
	for p.at < len(p.text) && p.text[p.at] > ' ' && p.text[p.at] != ',' && p.text[p.at] != ']' && p.text[p.at] != '}' {
		p.at++
	}
	word := p.text[start:p.at]
	switch word {
	case "null":
		return nil, nil
	case "true", "false":
		return word == "true", nil
	}
	return json.Number(word), checkNumber(word)
}

func checkNumber(number string) error {
	exponent, err := 0, error(nil)
	if at := max(strings.IndexByte(number, 'e'), strings.IndexByte(number, 'E')); at >= 0 {
		exponent, err = strconv.Atoi(number[at+1:])
	}
	if len(number) > maxDigits || err != nil || exponent > maxExponent || exponent < -maxExponent {
		return fmt.Errorf("a number has more than %d characters, or an exponent beyond %d", maxDigits, maxExponent)
	}
	return nil
}

func (p *parser) string() (text string, err error) {
	start, escaped := p.at, false
	for p.at++; p.text[p.at] != '"'; p.at++ {
		if p.text[p.at] == '\\' {
			p.at++
			escaped = true
		}
	}
	p.at++
	if !escaped {
		return p.text[start+1 : p.at-1], nil
	}
	var decoded string
	err = json.Unmarshal([]byte(p.text[start:p.at]), &decoded)
	return decoded, err
}

func (p *parser) list(depth int) (any, error) {
	list := []any{}
	for p.at++; p.next() != ']'; {
		item, err := p.value(depth)
		if err != nil {
			return nil, err
		}
		list = append(list, item)
	}
	p.at++
	return list, nil
}

func (p *parser) object(depth int) (any, error) {
	object := map[string]any{}
	for p.at++; p.next() != '}'; {
		key, err := p.string()
		if err != nil {
			return nil, err
		}
		if _, twice := object[key]; twice {
			return nil, fmt.Errorf("an object has the key %.100q twice", key)
		}
		if object[key], err = p.value(depth); err != nil {
			return nil, err
		}
	}
	p.at++
	return object, nil
}
