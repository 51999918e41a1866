package schema

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// keywords are the keywords of JSON Schema that restrict data, in all drafts, and what their value holds: schema, a list of
// schemas, or an object with a schema for each key.
var keywords = map[string]string{
	"type": "", "enum": "", "const": "", "required": "", "format": "", "pattern": "", "minimum": "", "maximum": "",
	"exclusiveMinimum": "", "exclusiveMaximum": "", "multipleOf": "", "minLength": "", "maxLength": "", "minItems": "",
	"maxItems": "", "uniqueItems": "", "minContains": "", "maxContains": "", "minProperties": "", "maxProperties": "",
	"dependentRequired": "", "allOf": "list", "anyOf": "list", "oneOf": "list", "prefixItems": "list", "not": "schema",
	"if": "schema", "then": "schema", "else": "schema", "items": "schema", "additionalItems": "schema", "contains": "schema",
	"unevaluatedItems": "schema", "propertyNames": "schema", "additionalProperties": "schema",
	"unevaluatedProperties": "schema", "properties": "keys", "patternProperties": "keys", "dependentSchemas": "keys",
	"dependencies": "keys", "definitions": "keys", "$defs": "keys", "$ref": "",
}

var sortedKeywords = slices.Sorted(maps.Keys(keywords))

// misspelled returns an error for a keyword that is one letter away from one that JSON Schema has: "requierd" would restrict
// nothing. Other unknown keywords are allowed, because a schema can have keywords of its own.
func misspelled(schema any, place string) error {
	switch schema := schema.(type) {
	case []any: // items was a list once
		for i, each := range schema {
			if err := misspelled(each, fmt.Sprint(place, "/", i)); err != nil {
				return err
			}
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(schema)) {
			kind, known := keywords[key]
			if !known {
				if meant := nearest(key); meant != "" {
					return fmt.Errorf("%s/%s: unknown keyword %q: %s is meant", place, key, key, meant)
				}
				continue
			}
			below := map[string]any{"": schema[key]}
			if each, ok := schema[key].(map[string]any); ok && kind == "keys" {
				below = each
			}
			for _, name := range slices.Sorted(maps.Keys(below)) {
				if kind == "" {
					break
				}
				if err := misspelled(below[name], strings.TrimSuffix(place+"/"+key+"/"+name, "/")); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// nearest is the keyword that a word becomes with one letter more, less or another, with two neighbours exchanged, or in
// other capitals; "" for none.
func nearest(word string) string {
	word = strings.ToLower(word)
	for _, keyword := range sortedKeywords {
		if len(keyword) >= 4 && near(word, strings.ToLower(keyword)) {
			return keyword
		}
	}
	return ""
}

func near(a, b string) bool {
	start := 0
	for start < len(a) && start < len(b) && a[start] == b[start] {
		start++
	}
	a, b = a[start:], b[start:]
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return len(a) <= 1 && len(b) <= 1 || len(a) == 2 && len(b) == 2 && a[0] == b[1] && a[1] == b[0]
}
