package expression

import (
	"encoding/base64"
	"math"
	"slices"
	"strings"
	"time"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"
	"k8s.io/kube-openapi/pkg/validation/strfmt"
)

// shape is a part of a schema, as x-kubernetes-validations need it.
type shape struct {
	kind, format string
	nullable     bool
	hidesNull    bool // a field that is null counts as absent, as in the objects of a CRD
	fallback     any  // the default; nil: none

	names      []string // of the properties, in ascending order
	properties map[string]*shape
	others     *shape // additionalProperties
	items      *shape
	listType   string   // atomic, set or map
	listKeys   []string // of a list of the type map

	also []*shape // of allOf and $ref, for the same value

	rules   []*validation
	checked bool     // it or a part of it has rules
	users   []*shape // of which it is a part
}

// maxDepth limits the shapes inside each other for one value, because references can form a circle.
const maxDepth = 1000

// descend charges for a step into a shape, and reports whether the fuel allows it.
func (t *tank) descend(depth int) bool {
	if t.used++; depth > maxDepth {
		t.used = max(t.used, t.limit+1)
	}
	return !t.empty()
}

// field returns the shape of a field of an object, or nil.
func (s *shape) field(name string) *shape {
	if s == nil {
		return nil
	}
	if property := s.properties[name]; property != nil {
		return property
	}
	return s.others
}

// typed returns a copy of a value as Kubernetes shows it to an expression: with its defaults, and with the types of the
// schema. A nil shape changes nothing.
func (s *shape) typed(value any, fuel *tank, depth int) any {
	if !fuel.descend(depth) || s == nil {
		return value
	}
	for _, other := range s.also {
		value = other.typed(value, fuel, depth+1)
	}
	list, isUnordered := value.(unordered)
	if isUnordered {
		value = list.items
	}
	switch value := value.(type) {
	case map[string]any:
		return s.typedObject(value, fuel, depth)
	case []any:
		list := make([]any, len(value))
		for i := range value {
			list[i] = s.items.typed(value[i], fuel, depth+1)
		}
		if isUnordered || s.listType == "set" || s.listType == "map" {
			return unordered{types.NewDynamicList(types.DefaultTypeAdapter, list), list}
		}
		return list
	case int64:
		if s.kind == "number" {
			return asDouble(value)
		}
	case bigInt:
		if s.kind == "integer" && value.n.IsInt64() {
			return value.n.Int64()
		}
	case float64:
		if s.kind == "integer" && value == math.Trunc(value) && math.Abs(value) < math.MaxInt64 {
			return int64(value)
		}
	case string:
		if typed, err := typedText(value, s.format); err == nil {
			return typed
		}
	}
	return value
}

func (s *shape) typedObject(value map[string]any, fuel *tank, depth int) map[string]any {
	object := make(map[string]any, len(value))
	for name, item := range value {
		if field := s.field(name); item != nil || field == nil || field.nullable {
			object[name] = field.typed(item, fuel, depth+1)
		}
	}
	fuel.used += uint64(len(s.names) / bytesPerUnit)
	for _, name := range s.names {
		if field := s.properties[name]; field.fallback != nil {
			if _, given := object[name]; !given {
				object[name] = field.typed(field.fallback, fuel, depth+1)
			}
		}
	}
	for _, name := range s.names {
		if item, given := object[name]; given && item == nil && s.hidesNull {
			delete(object, name)
			object[nullField+name] = nil
		}
	}
	return object
}

// nullField is the prefix of a hidden field. An expression cannot select it, but it still tells two objects apart.
const nullField = "\x00null "

// crdDuration replaces the format duration in a CRD, where it also has days and weeks.
const crdDuration = "duration of a CRD"

func typedText(text, format string) (any, error) {
	switch format {
	case "date-time":
		return time.Parse(time.RFC3339, text)
	case "date":
		return time.Parse(time.DateOnly, text)
	case "duration":
		return time.ParseDuration(text)
	case crdDuration:
		return strfmt.ParseDuration(text)
	case "byte":
		return base64.StdEncoding.DecodeString(text)
	}
	return text, nil
}

// unordered is a list that equals each list with the same items in any order.
type unordered struct {
	traits.Lister
	items []any
}

// Equal implements ref.Val.
func (u unordered) Equal(other ref.Val) ref.Val {
	list, ok := other.(traits.Lister)
	return types.Bool(ok && list.Size() == u.Size() && slices.Equal(sortedTexts(u), sortedTexts(list)))
}

func sortedTexts(list ref.Val) (texts []string) {
	for _, item := range items(list) {
		texts = append(texts, canonical(item))
	}
	slices.Sort(texts)
	return texts
}

// canonical returns a text that equal values of one shape share.
func canonical(value ref.Val) string {
	var parts []string
	switch value := value.(type) {
	case unordered:
		parts = sortedTexts(value)
	case traits.Lister:
		for _, item := range items(value) {
			parts = append(parts, canonical(item))
		}
	case traits.Mapper:
		for it := value.Iterator(); it.HasNext() == types.True; {
			key := it.Next()
			parts = append(parts, canonical(key)+":"+canonical(value.Get(key)))
		}
		slices.Sort(parts)
		return "{" + strings.Join(parts, ",") + "}"
	default:
		return types.Format(value)
	}
	return "[" + strings.Join(parts, ",") + "]"
}

// tracksItems reports whether the items of a list have old versions.
func (s *shape) tracksItems() bool { return s.listType == "map" && len(s.listKeys) > 0 }

// identity returns what an item of a list of the type map shares with its old version.
func (s *shape) identity(item any) string {
	object, _ := item.(map[string]any)
	keys := make([]any, len(s.listKeys))
	for i, name := range s.listKeys {
		keys[i] = object[name]
	}
	return canonical(types.DefaultTypeAdapter.NativeToValue(keys))
}

// itemsOf returns the items of a typed list, and nil for any other value.
func itemsOf(value any) []any {
	if list, ok := value.(unordered); ok {
		return list.items
	}
	list, _ := value.([]any)
	return list
}
