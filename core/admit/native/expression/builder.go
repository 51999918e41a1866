package expression

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk/validators/schema"
)

// CompileValidations compiles the x-kubernetes-validations of a schema with the Parse, Fuel and Ratchet of c. It returns nil
// if there are none. The error is one line that names the place of the mistake.
func CompileValidations(schemaJSON []byte, c Config) (*Validations, error) {
	document, err := schema.ParseJSON(schemaJSON)
	if err != nil || new(builder).find(document, "") == "" {
		return nil, err
	}
	b := &builder{
		document: withNumbers(document), fuel: cmp.Or(c.Fuel, defaultFuel),
		shapes: make(map[shapeKey]*shape), searched: make(map[string]bool), compiled: make(map[compileKey]compiled),
	}
	root, err := b.shape(b.document, "", true)
	if err != nil {
		return nil, err
	}
	for _, s := range b.shapes {
		if len(s.rules) > 0 {
			s.markChecked()
		}
	}
	if !root.checked {
		return nil, nil
	}
	return &Validations{root: root, parse: c.Parse, fuel: b.fuel, ratchet: c.Ratchet, readsOld: b.readsOld || c.Ratchet}, nil
}

func (s *shape) markChecked() {
	if !s.checked {
		s.checked = true
		for _, user := range s.users {
			user.markChecked()
		}
	}
}

// builder makes the shapes of one schema.
type builder struct {
	document any
	fuel     uint64
	shapes   map[shapeKey]*shape
	searched map[string]bool         // the references that find has followed; nil: it follows none
	compiled map[compileKey]compiled // a CRD repeats many expressions
	text     int                     // bytes of these
	readsOld bool
}

type shapeKey struct {
	place   string
	tracked bool // its values have old versions, which most items of lists lack
}

// shape compiles a part of a schema.
func (b *builder) shape(value any, place string, tracked bool) (s *shape, err error) {
	if s = b.shapes[shapeKey{place, tracked}]; s != nil {
		return s, nil
	}
	keywords, _ := value.(map[string]any)
	s = newShape(keywords)
	if root, _ := b.document.(map[string]any); root[schema.CRDKeyword] == true {
		s.hidesNull = true
		if s.format == "duration" {
			s.format = crdDuration
		}
	}
	b.shapes[shapeKey{place, tracked}] = s
	part := func(value any, place string, tracked bool) (inner *shape) {
		if err == nil {
			if inner, err = b.shape(value, place, tracked); err == nil {
				inner.users = append(inner.users, s)
			}
		}
		return inner
	}
	for _, key := range slices.Sorted(maps.Keys(keywords)) {
		object, isObject := keywords[key].(map[string]any)
		switch at := place + step(key); {
		case key == validationsKey:
			s.rules, err = b.validations(keywords[key], at, tracked)
		case key == "properties":
			s.names, s.properties = slices.Sorted(maps.Keys(object)), make(map[string]*shape)
			for _, name := range s.names {
				s.properties[name] = part(object[name], at+step(name), tracked)
			}
		case key == "additionalProperties" && isObject && keywords["patternProperties"] == nil:
			s.others = part(object, at, tracked)
		case key == "items" && isObject && keywords["prefixItems"] == nil:
			s.items = part(object, at, tracked && s.tracksItems())
		case key == "allOf":
			for i, item := range itemsOf(keywords[key]) {
				s.also = append(s.also, part(item, at+"/"+strconv.Itoa(i), tracked))
			}
		case key == "$ref" || key == "$dynamicRef" || key == "$recursiveRef":
			target, to := b.resolve(keywords[key])
			if target == nil || key != "$ref" {
				return nil, fmt.Errorf("%s: a schema with %s can refer only with $ref and #/…", at, validationsKey)
			}
			if referred := part(target, to, tracked); err == nil {
				if s.also = append(s.also, referred); s.fallback == nil {
					s.fallback = referred.fallback
				}
			}
		case slices.Contains([]string{"default", "const", "enum", "example", "examples", "$defs", "definitions"}, key):
		default:
			if found := b.find(keywords[key], at); found != "" {
				err = fmt.Errorf("%s: expressions work only below properties, additionalProperties, items and allOf, and not below %s", found, at)
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return s, nil
}

// newShape returns a shape without its parts.
func newShape(keywords map[string]any) *shape {
	s := &shape{fallback: keywords["default"]}
	s.kind, _ = keywords["type"].(string)
	s.format, _ = keywords["format"].(string)
	s.listType, _ = keywords["x-kubernetes-list-type"].(string)
	s.nullable = keywords["nullable"] == true || s.kind == "" || s.kind == "null"
	for _, key := range itemsOf(keywords["x-kubernetes-list-map-keys"]) {
		s.listKeys = append(s.listKeys, fmt.Sprint(key))
	}
	return s
}

// resolve returns the target of a reference and its place, or nil if it is no pointer into the schema.
func (b *builder) resolve(reference any) (target any, place string) {
	text, _ := reference.(string)
	place, err := url.PathUnescape(strings.TrimPrefix(text, "#"))
	if err != nil || text != "#" && !strings.HasPrefix(text, "#/") {
		return nil, ""
	}
	target = b.document
	for _, key := range strings.Split(place, "/")[1:] {
		object, _ := target.(map[string]any)
		if i, err := strconv.Atoi(key); err == nil && i >= 0 && i < len(itemsOf(target)) {
			target = itemsOf(target)[i]
		} else {
			target = object[pointerUnescapes.Replace(key)]
		}
	}
	return target, place
}

// find returns the place of the first expressions in a part of a schema, or "".
func (b *builder) find(value any, place string) (found string) {
	for i, item := range itemsOf(value) {
		if found = b.find(item, place+"/"+strconv.Itoa(i)); found != "" {
			return found
		}
	}
	object, _ := value.(map[string]any)
	if _, has := object[validationsKey]; has {
		return place + step(validationsKey)
	}
	if reference, ok := object["$ref"].(string); ok && b.searched != nil && !b.searched[reference] {
		b.searched[reference] = true
		if found = b.find(b.resolve(reference)); found != "" {
			return found
		}
	}
	for _, key := range slices.Sorted(maps.Keys(object)) {
		if found = b.find(object[key], place+step(key)); found != "" {
			return found
		}
	}
	return ""
}

var pointerEscapes, pointerUnescapes = strings.NewReplacer("~", "~0", "/", "~1"), strings.NewReplacer("~1", "/", "~0", "~")

// step returns a key as a part of a JSON pointer.
func step(key string) string { return "/" + pointerEscapes.Replace(key) }
