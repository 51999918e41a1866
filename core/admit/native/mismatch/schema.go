package mismatch

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk/shared/pattern"
)

type object = map[string]any

// schemaWalk compares each subschema with the part of the data to which it applies.
type schemaWalk struct {
	*findings
	root     any
	seen     map[visit]bool
	patterns map[string]*pattern.Regexp // nil for a pattern that is not RE2
	stack    []applied                  // the current subschema, and those around it
}

type visit struct {
	reference string
	shape     shape
}

// applied is a subschema with the expression of its value.
type applied struct {
	schema object
	expr   string
}

func asObject(v any) object {
	o, _ := v.(object)
	return o
}

func asList(v any) []any {
	list, _ := v.([]any)
	return list
}

func sortedKeys(v any) []string { return slices.Sorted(maps.Keys(asObject(v))) }

func (w *schemaWalk) report(place, cause, advice string) { w.add("schema: "+place, cause, advice) }

func (w *schemaWalk) schema(source any, place string, v value) {
	s := asObject(source)
	if s == nil || v.kind == "" || len(w.stack) > maxDepth || !w.spend(v.cost()) {
		return
	}
	w.stack = append(w.stack, applied{s, v.expr})
	defer func() { w.stack = w.stack[:len(w.stack)-1] }()
	switch {
	case v.isProperty() && v.parent != "" && (s["properties"] != nil || s["required"] != nil):
		w.fields(s, place, v)
	case !w.checkTypes(s, place, v):
		return
	case v.kind == "object":
		w.fields(s, place, v)
		w.otherFields(s, place, v)
	case v.kind == "array":
		for _, key := range []string{"items", "contains", "unevaluatedItems"} {
			w.schema(s[key], place+"/"+key, v.each())
		}
	}
	w.constants(s, place, v)
	w.branches(s, place, v)
	for _, each := range asList(s["x-kubernetes-validations"]) {
		text, _ := asObject(each)["rule"].(string)
		w.expression("schema: "+place, text, scope{"self": v.shape, "oldSelf": v.shape})
	}
}

// branches visits the subschemas that apply to the same value.
func (w *schemaWalk) branches(s object, place string, v value) {
	if reference, ok := s["$ref"].(string); ok && !w.seen[visit{reference, v.shape}] {
		w.seen[visit{reference, v.shape}] = true
		w.schema(w.target(s), reference, v)
	}
	for _, key := range []string{"not", "if", "then", "else"} {
		w.schema(s[key], place+"/"+key, v)
	}
	possible := func(branch any) bool {
		return allowsType(asObject(branch), v) && allowsType(w.target(asObject(branch)), v)
	}
	for _, key := range []string{"allOf", "anyOf", "oneOf"} {
		// A schema can offer a choice of types, of which the format uses only one.
		choice := key != "allOf" && slices.ContainsFunc(asList(s[key]), possible)
		for i, branch := range asList(s[key]) {
			if !choice || possible(branch) {
				w.schema(branch, fmt.Sprintf("%s/%s/%d", place, key, i), v)
			}
		}
	}
}

var pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")

// target returns the subschema to which $ref points with a JSON pointer, or nil.
func (w *schemaWalk) target(s object) object {
	reference, _ := s["$ref"].(string)
	reference, _ = url.PathUnescape(reference) // "" after an error
	parts, at := strings.Split(reference, "/"), w.root
	if parts[0] != "#" {
		return nil
	}
	for _, part := range parts[1:] {
		i, err := strconv.Atoi(part)
		if list := asList(at); err == nil && i >= 0 && i < len(list) {
			at = list[i]
		} else {
			at = asObject(at)[pointerEscapes.Replace(part)]
		}
	}
	return asObject(at)
}

// field returns the value under a key, and reports a wrong key.
func (w *schemaWalk) field(place string, v value, key string) value {
	if !w.spend(v.cost()) {
		return value{}
	}
	field := v.field(key)
	if field.cause == "" {
		return field
	}
	advice := write("%q", field.key)
	if field.isProperty() {
		advice += " at the top level"
	} else if dotted.MatchString(key) {
		advice = write("%s", nested(key, strings.HasSuffix(place, "/required")))
	}
	w.report(place, field.cause, cmp.Or(field.advice, advice))
	field.cause = ""
	return field
}

// nested returns the form that names a dotted key level by level: for required, or else as an entry of properties.
func nested(key string, required bool) string {
	outer, inner, more := strings.Cut(key, ".")
	switch {
	case required && more:
		return fmt.Sprintf(`"required": [%q], "properties": {%[1]q: {"type": "object", %s}}`, outer, nested(inner, required))
	case required:
		return fmt.Sprintf(`"required": [%q]`, key)
	case more:
		return fmt.Sprintf(`%q: {"properties": {%s}}`, outer, nested(inner, required))
	}
	return fmt.Sprintf("%q: …", key)
}

// fields checks the keywords that name the fields of an object.
func (w *schemaWalk) fields(s object, place string, v value) {
	for _, key := range sortedKeys(s["properties"]) {
		at := place + "/properties/" + key
		field := w.field(at, v, key)
		if v.isProperty() {
			field.prefix = "" // the data lacks the outer key
		}
		if field.zero == "" && !slices.Contains(asList(s["required"]), any(key)) {
			field.prefix += "!(" + field.isSet() + ") || "
		}
		w.schema(asObject(s["properties"])[key], at, field)
	}
	w.required(s["required"], place+"/required", v)
	for _, keyword := range []string{"dependencies", "dependentRequired", "dependentSchemas"} {
		for _, key := range sortedKeys(s[keyword]) {
			at, dependent := place+"/"+keyword+"/"+key, asObject(s[keyword])[key]
			if field := w.field(at, v, key); field.zero != "" {
				w.report(at, field.neverMissing(key), write(`"if": {%s}, "then": …`, notZero(field)))
			}
			w.required(dependent, at, v)
			w.schema(dependent, at, v)
		}
	}
}

// otherFields checks the keywords for the fields that a schema does not name.
func (w *schemaWalk) otherFields(s object, place string, v value) {
	if v.message == nil {
		for _, pattern := range sortedKeys(s["patternProperties"]) {
			matching := v.each()
			matching.prefix += fmt.Sprintf("!x%d.matches(%q) || ", len(matching.suffix), pattern)
			w.schema(asObject(s["patternProperties"])[pattern], place+"/patternProperties/"+pattern, matching)
		}
		others := v.each()
		if named := sortedKeys(s["properties"]); len(named) > 0 {
			others.prefix += fmt.Sprintf(`x%d in ["%s"] || `, len(others.suffix), strings.Join(named, `", "`))
		}
		w.schema(s["additionalProperties"], place+"/additionalProperties", others)
		w.schema(s["unevaluatedProperties"], place+"/unevaluatedProperties", others)
		return
	}
	if s["additionalProperties"] != false || s["patternProperties"] != nil {
		return
	}
	for i := 0; i < v.message.Fields().Len() && w.spend(1); i++ {
		field := v.field(string(v.message.Fields().Get(i).Name()))
		if field.zero != "" && asObject(s["properties"])[field.key] == nil {
			w.report(place+"/additionalProperties", field.neverMissing(field.key),
				write(`%q: {"const": %s}`, field.key, field.zero)+" in properties")
		}
	}
}

// required reports the required fields that are never missing, unless the schema also refuses their zero values.
func (w *schemaWalk) required(keys any, place string, v value) {
	for _, each := range asList(keys) {
		key := jsonConstant(each).text
		field := w.field(place, v, key)
		enforces := func(outer applied) bool {
			return outer.expr == v.expr && w.refusesZero(asObject(asObject(outer.schema["properties"])[key]), field.zero, 0)
		}
		if field.zero != "" && !slices.ContainsFunc(w.stack, enforces) {
			w.report(place, field.neverMissing(field.key), write("%s", notZero(field)))
		}
	}
}

func notZero(field value) string {
	return fmt.Sprintf(`"properties": {%q: {"not": {"const": %s}}}`, field.key, field.zero)
}
