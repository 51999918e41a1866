package schema

import (
	"encoding/json"
	"maps"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
)

// uniqueItems checks the keyword of that name. The library's hash leaves out where a list or a text ends, so a document can
// make it compare each item with every other.
type uniqueItems struct{}

// longEnum checks an enum with one look-up. The library compares a value with each entry, and parses both numbers each time.
type longEnum struct {
	values []any
	keys   map[string]bool
}

// shortEnum is the most entries of an enum that the library checks.
const shortEnum = 16

func ofMetaschema(s subschema) bool { return strings.Contains(s.Location, "://json-schema.org/") }

// replaceComparisons gives a subschema these two checks, and that of propertyNames. It leaves the metaschemas alone, which
// all compilers share.
func replaceComparisons(s subschema) {
	if ofMetaschema(s) {
		return
	}
	if s.UniqueItems {
		s.UniqueItems, s.Extensions = false, append(s.Extensions, uniqueItems{})
	}
	if s.PropertyNames != nil {
		s.PropertyNames, s.Extensions = nil, append(s.Extensions, propertyNames{s.PropertyNames})
	}
	if s.Enum != nil && len(s.Enum.Values) > shortEnum {
		enum := longEnum{s.Enum.Values, make(map[string]bool)}
		for _, value := range enum.values {
			enum.keys[string(appendKey(nil, value))] = true
		}
		s.Enum, s.Extensions = nil, append(s.Extensions, enum)
	}
}

// Validate implements jsonschema.SchemaExt.
func (e longEnum) Validate(ctx *jsonschema.ValidatorContext, value any) {
	if !e.keys[string(appendKey(nil, value))] {
		ctx.AddError(&kind.Enum{Got: value, Want: e.values})
	}
}

// Validate implements jsonschema.SchemaExt.
func (uniqueItems) Validate(ctx *jsonschema.ValidatorContext, value any) {
	items, _ := value.([]any)
	first := make(map[string]int, len(items))
	var key []byte
	for i, item := range items {
		key = appendKey(key[:0], item)
		if earlier, twice := first[string(key)]; twice {
			ctx.AddError(&kind.UniqueItems{Duplicates: [2]int{earlier, i}})
			return
		}
		first[string(key)] = i
	}
}

// appendKey appends a text that only equal values share.
func appendKey(key []byte, value any) []byte {
	switch value := value.(type) {
	case bool:
		key = strconv.AppendBool(key, value)
	case string:
		key = append(append(strconv.AppendInt(append(key, '"'), int64(len(value)), 10), ':'), value...)
	case json.Number:
		if number, ok := new(big.Rat).SetString(string(value)); ok { // 1.0 equals 1
			key = append(key, number.RatString()...)
		}
	case []any:
		key = append(key, '[')
		for _, item := range value {
			key = appendKey(key, item)
		}
	case map[string]any:
		key = append(key, '{')
		for _, name := range slices.Sorted(maps.Keys(value)) {
			key = appendKey(appendKey(key, name), value[name])
		}
	default:
		key = append(key, "null"...)
	}
	return append(key, ';')
}
