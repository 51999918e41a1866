package parse

import (
	"regexp"
	"strings"
)

// goType matches the name of a type, and not the advice that a caller has put behind it.
const goType = `\S*struct \{.*\}|[^;\n]*`

// These match the errors of the YAML library that name a type of Go.
var (
	wrongKind  = regexp.MustCompile("cannot unmarshal (\\S+)(?: `((?s:.{0,10}))`)? into (" + goType + ")")
	unknownKey = regexp.MustCompile(`field (.*) not found in type (?:` + goType + `)`)
	keyTwice   = regexp.MustCompile(`field (.*) already set in type (?:` + goType + `)`)
	nestedKey  = regexp.MustCompile(`(?m)invalid map key: .*$`)
)

// OneLine returns the text of an error on one line. It rewords the errors of the YAML library for those who do not know Go.
func OneLine(err error) string {
	text := err.Error()
	if before, list, found := strings.Cut(text, "yaml: unmarshal errors:\n"); found {
		list = wrongKind.ReplaceAllStringFunc(list, func(line string) string {
			parts := wrongKind.FindStringSubmatch(line)
			return "expected " + expectedKind(parts[3]) + ", and found " + foundKind(parts[1], parts[2])
		})
		list = unknownKey.ReplaceAllString(list, `unknown key "$1"`)
		list = keyTwice.ReplaceAllString(list, `the key "$1" is there twice`)
		text = before + strings.ReplaceAll(strings.TrimSpace(list), "\n", ";")
	}
	text = nestedKey.ReplaceAllString(text, "a key must be a text: if a value begins with {{, put it in quotes")
	return strings.Join(strings.Fields(text), " ")
}

// expectedKind describes the values of a type of Go.
func expectedKind(name string) string {
	switch name = strings.TrimLeft(name, "*"); {
	case name == "string":
		return "a text"
	case name == "bool":
		return "true or false"
	case strings.HasPrefix(name, "[]"):
		return "a list"
	case strings.HasPrefix(name, "uint"):
		return "a whole number from 0"
	case strings.HasPrefix(name, "int") && !strings.HasPrefix(name, "interface"):
		return "a whole number"
	case strings.HasPrefix(name, "float"):
		return "a number"
	}
	return "a mapping"
}

// foundKind describes a value of YAML, which has a tag and, unless it is a list or a mapping, a text.
func foundKind(tag, text string) string {
	switch tag {
	case "!!map":
		return "a mapping"
	case "!!seq":
		return "a list"
	}
	return `"` + text + `"`
}
