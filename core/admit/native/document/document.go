// Package document parses the data of a node into the values of schema.ParseJSON. It reads JSON, YAML, TOML, Java's
// properties and Protobuf.
//
// A value depends only on the data and its [Format], and takes time and memory in proportion to the data. The library for
// properties runs a goroutine, which ends with the parse.
package document

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/grove-coordination/grove/sdk/validators/schema"
)

// Parser is [Format.Parser] for a format that has only a name. For any other name, the function fails on all data.
func Parser(format string) func(data []byte) (any, error) {
	parse, err := Format{Name: format}.Parser()
	if err != nil {
		return func([]byte) (any, error) { return nil, err }
	}
	return parse
}

// parseJSONOrYAML parses either format. Data that begins as an object, a list or a string of JSON must be JSON, so that a
// mistake in it does not pass as YAML.
func parseJSONOrYAML(data []byte) (any, error) {
	switch {
	case len(data) == 0:
		return named("JSON or YAML", schema.ParseJSON)(data)
	case meantAsJSON(data):
		return named("JSON", schema.ParseJSON)(data)
	}
	return named("JSON or YAML", parseYAML)(data)
}

// maxSize limits a document, whose values can take fifty times its bytes.
const maxSize = 16 << 20

func meantAsJSON(data []byte) bool { return beginsAsJSON(data) || json.Valid(data) }

func beginsAsJSON(data []byte) bool {
	text := bytes.TrimLeft(data, "\uFEFF \t\r\n")
	return len(text) == 0 || strings.IndexByte(`{["`, text[0]) >= 0
}
