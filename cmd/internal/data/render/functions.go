package render

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math/big"
	"os"
	"reflect"
	"regexp"
	"strings"
	"text/template"
	"unicode/utf8"
)

var errNotUTF8 = errors.New("the text is not valid UTF-8; convert it, or use base64Encode")

// functions returns the functions for one rendering.
func functions(keys yamlKeys) template.FuncMap {
	return template.FuncMap{
		"json":         parseJSON,
		"yaml":         keys.parse,
		"toJSON":       toJSON(""),
		"toJSONPretty": toJSON("  "),
		"toYAML":       keys.toYAML,
		"trim":         ofText(strings.TrimSpace),
		"split":        split,
		"join":         join,
		"default":      withDefault,
		"env":          os.Getenv,
		"fail":         func(message string) (string, error) { return "", errors.New(message) },

		"base64Encode":    ofText(func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }),
		"base64URLEncode": ofText(func(text string) string { return base64.URLEncoding.EncodeToString([]byte(text)) }),
		"base64Decode":    decoded,
		"base64URLDecode": decoded,
		"toLower":         ofUnicode(strings.ToLower),
		"toUpper":         ofUnicode(strings.ToUpper),
		"toTitle":         ofUnicode(strings.Title), //lint:ignore SA1019 consul-template finds words in the same way
		"add":             arithmetic((*big.Rat).Add),
		"subtract":        arithmetic((*big.Rat).Sub),

		"html":     printer(template.HTMLEscaper),
		"js":       printer(template.JSEscaper),
		"urlquery": printer(template.URLQueryEscaper),
		"println":  printer(fmt.Sprintln),
		"print":    printer(fmt.Sprint),

		"printf": sprintf,
		"len":    func(value any) int { return reflect.ValueOf(reveal(value)).Len() },
		"eq":     equalsAny,
		"ne":     notEqual,
		"lt":     ordered(func(order int) bool { return order < 0 }),
		"le":     ordered(func(order int) bool { return order <= 0 }),
		"gt":     ordered(func(order int) bool { return order > 0 }),
		"ge":     ordered(func(order int) bool { return order >= 0 }),
	}
}

// printed returns the text of a value that a template can print.
func printed(value any) (string, error) {
	value, err := printable(value)
	return fmt.Sprint(value), err
}

func ofText(f func(string) string) func(any) (string, error) {
	return func(value any) (string, error) {
		text, err := printed(value)
		if err != nil {
			return "", err
		}
		return limited(f(text))
	}
}

func ofUnicode(f func(string) string) func(any) (string, error) {
	return func(value any) (string, error) {
		if text, _ := printed(value); !utf8.ValidString(text) {
			return "", errNotUTF8
		}
		return ofText(f)(value)
	}
}

// decoded accepts both alphabets of base64, and white space.
func decoded(value any) (string, error) {
	text, err := ofText(strings.NewReplacer("-", "+", "_", "/", " ", "").Replace)(value)
	if err != nil {
		return "", err
	}
	data, err := base64.StdEncoding.DecodeString(text)
	return string(data), err
}

func split(separator string, value any) ([]string, error) {
	text, err := printed(value)
	return strings.Split(text, separator), err
}

func join(separator string, list any) (_ string, err error) {
	items := reflect.ValueOf(reveal(list))
	if list == nil {
		return "", nil
	}
	if items.Kind() != reflect.Slice {
		return "", fmt.Errorf("join needs a list, not %s", kindOf(list))
	}
	texts, length := make([]string, items.Len()), -len(separator)
	for i := range texts {
		if texts[i], err = printed(items.Index(i).Interface()); err != nil {
			return "", fmt.Errorf("item %d: %w", i, err)
		}
		length += len(separator) + len(texts[i])
		if length > maxOutput {
			return "", errTooLong
		}
	}
	return strings.Join(texts, separator), nil
}

// withDefault replaces a missing value or an empty string. It keeps 0 and false, because the document sets them.
func withDefault(fallback, value any) any {
	if value == nil || value == "" {
		return fallback
	}
	return value
}

// formatError matches what fmt writes for a wrong verb, and for a missing or extra operand.
var formatError = regexp.MustCompile(`%!.?\([\w<*[]`)

// sprintf fails where fmt would write an error, such as %!d(string=a), into the file.
func sprintf(format string, operands ...any) (string, error) {
	if format == "%T" && len(operands) == 1 { // tells a map from a list
		return fmt.Sprintf(format, operands...), nil
	}
	text, err := printer(func(operands ...any) string { return fmt.Sprintf(format, operands...) })(operands...)
	if formatError.MatchString(text) && !formatError.MatchString(format+fmt.Sprint(operands...)) {
		kinds := make([]string, len(operands))
		for i, operand := range operands {
			kinds[i] = kindOf(operand)
		}
		return "", fmt.Errorf("the format %q does not fit its operands (%s)", format, strings.Join(kinds, ", "))
	}
	return text, err
}

// limited stops a loop that grows a variable without any output.
func limited(text string) (string, error) { return text, checkLength(len(text)) }

func checkLength(bytes int) error {
	if bytes > maxOutput {
		return errTooLong
	}
	return nil
}

// printer checks the operands of a function of fmt. It limits the result, because each command can double a text.
func printer(f func(...any) string) func(...any) (string, error) {
	return func(operands ...any) (_ string, err error) {
		for i := range operands {
			if operands[i], err = printable(operands[i]); err != nil {
				return "", err
			}
		}
		return limited(f(operands...))
	}
}
