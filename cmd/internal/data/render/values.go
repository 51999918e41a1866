package render

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

// literal is an unquoted scalar that some readers of YAML do not take for a string, such as 0644, no or a date. It keeps its
// text, and toYAML writes it without quotes.
type literal string

// typedText matches the booleans, numbers and dates of YAML 1.1 and 1.2.
var typedText = regexp.MustCompile(`^(?i:y|n|yes|no|on|off|=|\d{4}-\d\d?-\d\d?([t\s]+\d\d?:\d.*)?|` +
	`[-+]?(0x[\da-f_]+|0o[0-7_]+|0b[01_]+|\.inf|\.nan|(\d[\d_]*(:[0-5]?\d)*(\.[\d_]*)?|\.[\d_]+)(e[-+]?\d+)?))$`)

var switches = map[string]bool{"y": true, "yes": true, "on": true, "n": false, "no": false, "off": false}

// truthOf returns the meaning of a boolean, or of a word that YAML 1.1 takes for a boolean.
func truthOf(value any) (truth, ok bool) {
	if word, isLiteral := reveal(value).(literal); isLiteral {
		truth, ok = switches[strings.ToLower(string(word))]
		return truth, ok
	}
	truth, ok = value.(bool)
	return truth, ok
}

// tagged is a value whose YAML tag changes its meaning, such as !secret. Only toYAML can write it.
type tagged struct{ *yaml.Node }

// untrue is a document's 0, no or off. text/template takes only empty values for false, so untrue is an empty slice, and
// keeps the value in its capacity.
type untrue []any

// withTruth returns value, as untrue if the text is a zero, no or off.
func withTruth(text literal, value any) any {
	if truth, isSwitch := truthOf(text); isSwitch && !truth || zeroText.MatchString(string(text)) {
		return untrue{value}[:0]
	}
	return value
}

var zeroText = regexp.MustCompile(`^(?i:[-+]?(0[xob][0_]+|(0[0_]*(\.[0_]*)?|\.0[0_]*)(e[-+]?\d+)?))$`)

// reveal returns the value in an untrue, and other values as they are.
func reveal(value any) any {
	if u, ok := value.(untrue); ok {
		return u[:1][0]
	}
	return value
}

// printable returns a value for fmt, or an error where fmt would write Go's notation or lose a tag.
func printable(value any) (any, error) {
	value = reveal(value)
	if t, ok := value.(tagged); ok {
		if t.Tag == "!!binary" {
			return decoded(t.Value)
		}
		return nil, fmt.Errorf("the value would lose its YAML tag %s; remove the tag, or use toYAML", t.Tag)
	}
	switch reflect.ValueOf(value).Kind() {
	case reflect.Invalid:
		return nil, errors.New("the value is null or missing; add: | default VALUE")
	case reflect.Map, reflect.Slice, reflect.Struct:
		return nil, fmt.Errorf("cannot print %s; use range, join, toJSON or toYAML", kindOf(value))
	}
	return value, nil
}

// beforeFallback checks an operand that 'or' replaces if it is false. Between variables, false is an operand of logic.
func beforeFallback(isConstant bool, value any) (any, error) {
	if _, isUntrue := value.(untrue); isUntrue || isConstant && value == false {
		return nil, fmt.Errorf("'or' would replace the value %v; to keep it, write: VALUE | default FALLBACK", reveal(value))
	}
	return value, nil
}

// beforeWith checks a value that the body of a 'with' uses, and that 'with' skips if it is false.
func beforeWith(value any) (any, error) {
	if _, isUntrue := value.(untrue); isUntrue || value == false {
		return nil, fmt.Errorf(`'with' would skip the value %v; to keep it, write: with VALUE | default "" | print; to test it, use 'if'`, reveal(value))
	}
	return value, nil
}

// beforeRange refuses an untrue, which 'range' would take for an empty list.
func beforeRange(value any) (any, error) {
	if _, isUntrue := value.(untrue); isUntrue {
		return nil, fmt.Errorf("'range' needs a list or a map, and not the value %v; to skip it, use 'if'", reveal(value))
	}
	return value, nil
}
