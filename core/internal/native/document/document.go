// Package document parses the data of a node into the values of schema.ParseJSON. It reads JSON, YAML, TOML, Java's
// properties and Protobuf.
//
// A value depends only on the data and its [Format], and takes time and memory in proportion to the data. The library for
// properties runs a goroutine, which ends with the parse.
package document

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/sdk/validators/schema"
)

// Parser returns the function that parses data of a format: json, yaml, or "" for either. With "", data that begins as an
// object, a list or a string of JSON must be JSON, so that a mistake in it does not pass as YAML.
func Parser(format string) func(data []byte) (any, error) {
	return func(data []byte) (value any, err error) {
		if len(data) > maxSize {
			return nil, tooLarge(maxSize)
		}
		name := "JSON"
		if format == "json" || format == "" && meantAsJSON(data) {
			value, err = schema.ParseJSON(data)
		} else {
			name = "YAML"
			value, err = parseYAML(data)
		}
		if err == nil {
			return value, nil
		}
		if format == "" && (name == "YAML" || len(data) == 0) {
			name = "JSON or YAML"
		}
		return nil, fmt.Errorf("must be %s: %w", name, err)
	}
}

// maxSize limits a document, whose values can take fifty times its bytes.
const maxSize = 16 << 20

func meantAsJSON(data []byte) bool {
	text := bytes.TrimLeft(data, "\uFEFF \t\r\n")
	return len(text) == 0 || strings.IndexByte(`{["`, text[0]) >= 0 || json.Valid(data)
}
