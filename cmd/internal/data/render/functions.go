package render

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strings"
	"text/template"
)

var functions = template.FuncMap{
	"json":         parseJSON,
	"yaml":         parseYAML,
	"toJSON":       toJSON,
	"toJSONPretty": toJSONPretty,
	"toYAML":       toYAML,
	"trim":         strings.TrimSpace,
	"split":        func(separator, text string) []string { return strings.Split(text, separator) },
	"join":         join,
	"default":      withDefault,
	"env":          os.Getenv,
	"fail":         func(message string) (string, error) { return "", errors.New(message) },

	"html":     limitedFunction(template.HTMLEscaper),
	"js":       limitedFunction(template.JSEscaper),
	"urlquery": limitedFunction(template.URLQueryEscaper),
	"println":  limitedFunction(fmt.Sprintln),

	"print":  sprint,
	"printf": sprintf,
	"eq":     equalsAny,
	"ne":     notEqual,
	"lt":     ordered(func(order int) bool { return order < 0 }),
	"le":     ordered(func(order int) bool { return order <= 0 }),
	"gt":     ordered(func(order int) bool { return order > 0 }),
	"ge":     ordered(func(order int) bool { return order >= 0 }),
}

func join(separator string, list any) (string, error) {
	items := reflect.ValueOf(list)
	if list == nil {
		return "", nil
	}
	if items.Kind() != reflect.Slice || valueOf(list) != nil {
		return "", fmt.Errorf("join needs a list, not %s", kindOf(list))
	}
	if (items.Len()-1)*len(separator) > maxOutput {
		return "", errTooLong
	}
	texts := make([]string, items.Len())
	for i := range texts {
		texts[i] = fmt.Sprint(items.Index(i).Interface())
	}
	return limited(strings.Join(texts, separator))
}

// withDefault replaces a missing value or an empty string. It keeps 0 and false, because the document sets them.
func withDefault(fallback, value any) any {
	if value == nil || value == "" {
		return fallback
	}
	return value
}

// sprint puts no space next to a document's number.
func sprint(operands ...any) (string, error) {
	for i, operand := range operands {
		if text, ok := textOf(operand); ok {
			operands[i] = text
		}
	}
	return limited(fmt.Sprint(operands...))
}

// formatError matches what fmt writes for a wrong verb, and for a missing or extra operand.
var formatError = regexp.MustCompile(`%!.?\([\w<*[]`)

// sprintf fails where fmt would write an error, such as %!d(string=a), into the file.
func sprintf(format string, operands ...any) (string, error) {
	text := fmt.Sprintf(format, operands...)
	if formatError.MatchString(text) && !formatError.MatchString(format+fmt.Sprint(operands...)) {
		kinds := make([]string, len(operands))
		for i, operand := range operands {
			kinds[i] = kindOf(operand)
		}
		return "", fmt.Errorf("the format %q does not fit its operands (%s)", format, strings.Join(kinds, ", "))
	}
	return limited(text)
}

// limited stops a loop that grows a variable without any output.
func limited(text string) (string, error) { return text, checkLength(len(text)) }

func checkLength(bytes int) error {
	if bytes > maxOutput {
		return errTooLong
	}
	return nil
}

// limitedFunction limits the result of a function of text/template, because a pipeline can double a text in each command.
func limitedFunction(f func(...any) string) func(...any) (string, error) {
	return func(operands ...any) (string, error) { return limited(f(operands...)) }
}
