package mismatch

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk/shared/pattern"
)

// keywordsOf lists the keywords that check values of only one type.
var keywordsOf = map[string][]string{
	"number": {"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"},
	"string": {"minLength", "maxLength", "pattern"},
	"array":  {"minItems", "maxItems", "items", "prefixItems", "contains", "uniqueItems"},
	"object": {
		"minProperties", "maxProperties", "properties", "required", "additionalProperties", "patternProperties", "propertyNames",
		"dependentRequired",
	},
}

// bounds has the operators of the keywords that limit a number or a size.
var bounds = map[string]string{
	"minimum": ">=", "maximum": "<=", "exclusiveMinimum": ">", "exclusiveMaximum": "<", "minLength": ">=", "maxLength": "<=",
	"minItems": ">=", "maxItems": "<=", "minProperties": ">=", "maxProperties": "<=",
}

// asString has the keywords that check the spelling of a type in a string.
var asString = map[string]string{
	"integer": `"type": "string", "pattern": "^-?[0-9]+$"`,
	"number":  `"type": "string", "pattern": "^-?[0-9]+([.][0-9]+)?$"`,
	"boolean": `"enum": ["true", "false"]`,
}

func namesType(s object, kind string) bool {
	return s["type"] == kind || slices.Contains(asList(s["type"]), any(kind)) || kind == "number" && namesType(s, "integer")
}

func allowsType(s object, v value) bool { return s["type"] == nil || namesType(s, v.kind) }

// checkTypes reports the keywords that are for another type than the value has. It returns false if there are any.
func (w *schemaWalk) checkTypes(s object, place string, v value) bool {
	fits := allowsType(s, v)
	if !fits {
		w.report(place+"/type", v.describe(), typeAdvice(s, v))
	}
	for _, kind := range []string{"number", "string", "array", "object"} {
		if kind != "number" && kind != v.kind && namesType(s, kind) && namesType(s, v.kind) {
			continue // the schema offers a choice of types
		}
		for _, keyword := range keywordsOf[kind] {
			limit := jsonConstant(s[keyword]).text
			switch {
			case s[keyword] == nil:
			case kind != v.kind:
				fits = false
				w.report(place+"/"+keyword, v.describe()+", which this keyword ignores", keywordAdvice(s, keyword, kind, v))
			case v.encodes == "bytes" && bounds[keyword] != "" && limit != "0" && (limit != "1" || keyword == "maxLength"):
				w.report(place+"/"+keyword, v.describe(), inCEL(v, v.byteCount()+" "+bounds[keyword]+" "+limit))
			}
		}
	}
	return fits
}

const intoItems = "write `" + `{"type": "array", "items": …}` + "` around this schema"

func typeAdvice(s object, v value) string {
	spelling := asString[jsonConstant(s["type"]).text]
	switch {
	case v.isProperty() && spelling != "":
		return write("%s", spelling)
	case v.kind == "array":
		return intoItems
	}
	return write(`"type": %q`, v.kind)
}

func inCEL(v value, condition string) string {
	return write("%s", v.prefix+condition+v.suffix) + " as a CEL expression"
}

// keywordAdvice returns the form that works in place of a keyword for another type.
func keywordAdvice(s object, keyword, kind string, v value) string {
	limit, operator := jsonConstant(s[keyword]), bounds[keyword]
	isBound := operator != "" && limit.kind == "number"
	switch {
	case isBound && kind == "number" && v.kind == "string" && v.encodes != "bytes":
		return inCEL(v, v.bounded(operator, limit.text, s["type"] == "number"))
	case isBound && kind == "array" && v.isProperty():
		return inCEL(v, "size("+v.expr+`.split(",")) `+operator+" "+limit.text)
	case keyword == "multipleOf" && v.isProperty() && !strings.Contains(limit.text, "."):
		return inCEL(v, "int("+v.expr+") % "+limit.text+" == 0")
	case keyword == "pattern" && v.kind == "number":
		return inCEL(v, "string("+v.expr+").matches("+limit.String()+")")
	case isBound && kind == "array" && v.kind == "object":
		return write(`"%sProperties": %s`, keyword[:len("max")], limit)
	case keyword == "items" && v.items != nil:
		return write(`"additionalProperties"`)
	case v.kind == "array":
		return intoItems
	}
	return "use one of " + strings.Join(append([]string{"const", "enum"}, keywordsOf[v.kind]...), ", ")
}

// spellings returns the values of enum or const, and their spellings in JSON.
func spellings(s object) (keyword string, values []any, texts []string) {
	keyword, values = "enum", asList(s["enum"])
	if only, ok := s["const"]; ok {
		keyword, values = "const", []any{only}
	}
	for _, each := range values {
		texts = append(texts, jsonConstant(each).String())
	}
	return keyword, values, texts
}

// constants reports the values of enum and const that the data never has, unless the right spelling is listed too.
func (w *schemaWalk) constants(s object, place string, v value) {
	keyword, values, texts := spellings(s)
	wrong := false
	for i, each := range values {
		if !w.spend(v.cost() + len(values)/1024) {
			return
		}
		meant, fits := v.fit(jsonConstant(each))
		switch {
		case fits:
		case meant == "":
			w.report(place+"/"+keyword, v.describe()+", and never "+texts[i], v.choices())
		case !slices.Contains(texts, meant):
			texts[i], wrong = meant, true
		}
	}
	if wrong {
		w.report(place+"/"+keyword, v.describe(), write(`"enum": [%s]`, strings.Join(texts, ", ")))
	}
}

// refusesZero reports whether a subschema refuses the zero value of a field. It assumes that the keyword not does.
func (w *schemaWalk) refusesZero(s object, zero string, depth int) bool {
	if s == nil || depth > maxDepth || !w.spend(1+len(asList(s["enum"]))) {
		return false
	}
	for keyword, operator := range bounds {
		limit, err := strconv.ParseFloat(jsonConstant(s[keyword]).text, 64)
		if err == nil && !holds(0, operator, limit) {
			return true
		}
	}
	if source, ok := s["pattern"].(string); ok {
		if _, known := w.patterns[source]; !known {
			w.patterns[source], _ = pattern.Compile(source) // nil after an error
		}
		if compiled := w.patterns[source]; compiled == nil || !compiled.MatchString(strings.Trim(zero, `"`)) {
			return true
		}
	}
	refuses := func(branch any) bool { return w.refusesZero(asObject(branch), zero, depth+1) }
	_, _, allowed := spellings(s)
	choice := slices.Concat(asList(s["anyOf"]), asList(s["oneOf"]))
	return cmp.Or(
		s["not"] != nil, s["contains"] != nil, s["required"] != nil, s["format"] != nil && zero == `""`,
		allowed != nil && !slices.Contains(allowed, zero),
		refuses(w.target(s)), slices.ContainsFunc(asList(s["allOf"]), refuses),
		len(choice) > 0 && len(slices.DeleteFunc(choice, refuses)) == 0,
	)
}
