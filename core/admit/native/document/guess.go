package document

import (
	"bytes"
	"regexp"
	"unicode/utf8"
)

// assignment matches a line such as pool.size=20. Almost any text is valid as properties, so parsing proves nothing.
var assignment = regexp.MustCompile(`(?m)^[\w.\-]+[ \t]*=`)

// Guess returns the format that the largest number of values seem to have, and that number. It returns "" if it recognizes
// no value.
func Guess(values [][]byte) (format string, count int) {
	counts := map[string]int{}
	comments := 0
	for _, data := range values {
		if HasOnlyComments(data, true) {
			comments++
		} else {
			counts[guessOne(data)]++
		}
	}
	if counts["yaml"] > 0 { // comments alone do not tell YAML from TOML or properties
		counts["yaml"] += comments
	}
	for _, spec := range formats {
		if spec.name != "" && counts[spec.name] > count {
			format, count = spec.name, counts[spec.name]
		}
	}
	return format, count
}

func guessOne(data []byte) string {
	parse := func(name string) any {
		parser, _ := Format{Name: name}.Parser() // only protobuf needs more keys
		value, err := parser(data)
		if err != nil {
			return nil
		}
		return value
	}
	if parse("json") != nil {
		return "json"
	}
	assigns := utf8.Valid(data) && assignment.Match(data)
	// A line such as size=20 is valid in both formats, and usual only in properties.
	if assigns && (bytes.ContainsAny(data, `"'[`) || bytes.Contains(data, []byte(" = "))) && parse("toml") != nil {
		return "toml"
	}
	if assigns {
		return "properties"
	}
	if meantAsJSON(data) { // broken JSON can be valid YAML
		return ""
	}
	switch parse("yaml").(type) {
	case map[string]any, []any:
		return "yaml"
	}
	if documents, _ := parse("yaml-documents").([]any); len(documents) > 1 {
		return "yaml-documents"
	}
	return ""
}
