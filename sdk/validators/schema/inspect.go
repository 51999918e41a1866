package schema

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Inspect returns, each with its place, the parts of a schema that look like a check and that not even [CompileStrict]
// checks, and the keywords that only CompileStrict checks. It returns nothing for a schema that does not compile.
func Inspect(text []byte) (unchecked, onlyStrict []string) {
	_, document, reached, err := compile(text)
	if err != nil {
		return nil, nil
	}
	in := inspection{holders: map[string]bool{}}
	for s := range reached {
		place, _ := sourceOf(s, document)
		for ; place != "" && !in.holders[place]; place = place[:strings.LastIndexByte(place, '/')] {
			in.holders[place] = true
		}
	}
	restricted := false
	root, _ := document.(map[string]any)
	for s := range reached {
		place, value := sourceOf(s, document)
		source, _ := value.(map[string]any)
		restricted = restricted || value == nil || value == false || restricts(source)
		for key := range source {
			if why := in.ignored(s, source, place, key); why != "" && (key != "format" || root[CRDKeyword] != true) {
				unchecked = append(unchecked, fmt.Sprintf("%s/%s: %s", place, key, why))
			}
		}
		if source == nil {
			continue
		}
		if keyword := tighten(s, source); keyword != "" {
			onlyStrict = append(onlyStrict, place+"/"+keyword)
		}
	}
	slices.Sort(unchecked)
	slices.Sort(onlyStrict)
	if !restricted {
		unchecked = slices.Insert(unchecked, 0, "it accepts all data, because none of its keywords restricts a value")
	}
	return unchecked, onlyStrict
}

// inspection looks at the subschemas that a schema applies.
type inspection struct {
	holders map[string]bool // the places that have such a subschema, at any depth
}

// restricts reports whether a subschema can refuse a value without the help of another subschema.
func restricts(source map[string]any) bool {
	for key, value := range source {
		holds, known := keywords[key]
		switch text := fmt.Sprint(shallow(value)); {
		case key == "required" && text == "[]", key == "uniqueItems" && value == false:
		case text == "0" && slices.Contains([]string{"minLength", "minItems", "minProperties"}, key):
		case known && holds == "" && key != "$ref", known && value == false:
			return true
		case slices.Contains([]string{"not", "oneOf", "contains", "dependencies", validations, intOrString, embedded, listType}, key):
			return true
		}
	}
	return false
}

// shallow returns nil for an object or a list with items, and any other value as it is.
func shallow(value any) any {
	if list, ok := value.([]any); ok && len(list) > 0 {
		return nil
	}
	if _, ok := value.(map[string]any); ok {
		return nil
	}
	return value
}

// firstDraft has the first draft of the keywords that draft 4 lacks.
var firstDraft = map[string]int{
	"const": 6, "contains": 6, "propertyNames": 6, "if": 7, "then": 7, "else": 7, "dependentRequired": 2019, "dependentSchemas": 2019,
	"minContains": 2019, "maxContains": 2019, "unevaluatedItems": 2019, "unevaluatedProperties": 2019, "$recursiveRef": 2019,
	"prefixItems": 2020, "$dynamicRef": 2020,
}

// partners has the keywords that do nothing without one of some others.
var partners = map[string][]string{
	"if": {"then", "else"}, "then": {"if"}, "else": {"if"}, "minContains": {"contains"}, "maxContains": {"contains"},
	"discriminator": {"oneOf", "anyOf"}, listMapKeys: {listType},
}

// typeOfKeyword has the keywords that apply to values of only one type.
var typeOfKeyword = func() map[string]string {
	all := map[string]string{}
	for name, list := range map[string]string{
		"number": "minimum maximum exclusiveMinimum exclusiveMaximum multipleOf",
		"string": "minLength maxLength pattern",
		"array":  "items prefixItems additionalItems unevaluatedItems contains minItems maxItems uniqueItems " + listType,
		"object": "properties patternProperties additionalProperties unevaluatedProperties propertyNames required minProperties " +
			"maxProperties dependencies dependentRequired dependentSchemas",
	} {
		for _, keyword := range strings.Fields(list) {
			all[keyword] = name
		}
	}
	return all
}()

// harmless matches the keywords that nobody takes for a check: those that name, describe or display a schema, and those
// that begin with x-.
var harmless = regexp.MustCompile(`^(\$(schema|id|anchor|vocabulary|(dynamic|recursive)(Anchor|Ref))|id|name|default|writeOnly|xml|tags|units?|links|` +
	`discriminator|nullable|readOnly|[xX]-.*)$|(?i)descr|docs|documentation|comment|title|label|message|example|snippet|deprecat|markdown|` +
	`summary|author|licen[sc]e|copyright|^\$?version$|order$|^allowTrailingCommas$|suggest|(ts|java)(Type|Name)$|enumNames|^meta$|^\$xsd`)

// ofKubernetes has the keywords of Kubernetes that a strict schema checks, or that need no check.
var ofKubernetes = strings.Fields("validations int-or-string embedded-resource list-type list-map-keys map-type preserve-unknown-fields " +
	"patch-strategy patch-merge-key group-version-kind")

// ignored returns why a keyword of a subschema checks less than it seems to, or "".
func (in inspection) ignored(s subschema, source map[string]any, place, key string) string {
	value := source[key]
	_, known := keywords[key]
	own, isKubernetes := strings.CutPrefix(key, kubernetes)
	switch {
	case key == "$defs" || key == "definitions" || key == "$ref":
		return ""
	case s.DraftVersion < firstDraft[key]:
		return fmt.Sprintf("draft %d, which $schema names, ignores this keyword: name a later draft", s.DraftVersion)
	case s.DraftVersion < 2019 && s.Ref != nil && (known || key == validations || key == listType) && !repeatsType(s, key, value):
		return fmt.Sprintf("draft %d ignores this keyword beside $ref: put the $ref into allOf", s.DraftVersion)
	case partners[key] != nil && !slices.ContainsFunc(partners[key], func(other string) bool { return source[other] != nil }):
		return "this keyword does nothing without " + strings.Join(partners[key], " or ")
	case typeOfKeyword[key] != "" && value != true && !allows(s, typeOfKeyword[key]):
		return fmt.Sprintf("this keyword checks only the type %s, which the keyword type excludes", typeOfKeyword[key])
	case isKubernetes && !slices.Contains(ofKubernetes, own):
		return "Grove does not know this keyword of Kubernetes"
	case key == "contentSchema" || key == "contentEncoding" || key == "contentMediaType":
		return "the content of a text is not checked: use pattern, or the format byte for base64"
	case !known && !in.holders[place+"/"+pointerEscape.Replace(key)] && !harmless.MatchString(key):
		return "JSON Schema has no such keyword: correct it, or begin its name with x-"
	}
	return ignoredValue(s, source, key)
}

// ignoredValue returns why a keyword does less than it seems to with the value that it has, or "".
func ignoredValue(s subschema, source map[string]any, key string) string {
	value := source[key]
	list, _ := value.([]any)
	switch key {
	case "format":
		return ignoredFormat(s, fmt.Sprint(value))
	case "additionalItems":
		if _, isList := source["items"].([]any); !isList && value != true {
			return "this keyword does nothing unless items is a list; from draft 2020-12 on, write prefixItems and items"
		}
	case "anyOf":
		if i := slices.IndexFunc(list, acceptsAll); i >= 0 && len(list) > 1 {
			return fmt.Sprintf("its branch %d accepts all data, so the others check nothing", i)
		}
	case "properties":
		names, _ := value.(map[string]any)
		for _, name := range []string{"additionalProperties", "unevaluatedProperties"} {
			if names[name] == false {
				return name + " is the name of a property here: move it up one level"
			}
		}
	case "readOnly":
		if value == true {
			return "this keyword refuses no write: compare new and old in an expression"
		}
	case "nullable", "x-nullable":
		if value == false && !slices.ContainsFunc([]string{"type", "enum", "const", "$ref", "allOf", "anyOf", "oneOf", intOrString},
			func(other string) bool { return source[other] != nil }) {
			return "null passes without the keyword type"
		}
	case listType:
		if keys, _ := source[listMapKeys].([]any); value != "atomic" && value != "set" && (value != "map" || len(keys) == 0) {
			return "it must be atomic, set, or map with " + listMapKeys
		}
	case listMapKeys:
		if source[listType] != "map" {
			return "this keyword does nothing unless " + listType + " is map"
		}
	}
	return ""
}

func ignoredFormat(s subschema, name string) string {
	switch {
	case slices.Contains([]string{"float", "double", "password", "binary"}, name): // every number or text has these
	case s.Format == nil && strictFormats[name] == nil:
		return fmt.Sprintf("Grove does not know the format %.40q: use pattern", name)
	case !allows(s, "string") && (!strings.Contains(name, "int") || strictFormats[name] == nil):
		return fmt.Sprintf("the format %s checks only the type string, which the keyword type excludes", name)
	}
	return ""
}

// allows reports whether the keyword type of a subschema lets some value of a type pass.
func allows(s subschema, name string) bool {
	if s.Types == nil {
		return true
	}
	return slices.ContainsFunc(s.Types.ToStrings(), func(t string) bool { return t == name || t == "integer" && name == "number" })
}

// repeatsType reports whether a keyword beside $ref is a type that the target of the reference demands anyway.
func repeatsType(s subschema, key string, value any) bool {
	return key == "type" && s.Ref.Types != nil && strings.Join(s.Ref.Types.ToStrings(), " ") == value
}

// acceptsAll reports whether a subschema is true, or has only descriptions.
func acceptsAll(schema any) bool {
	source, isObject := schema.(map[string]any)
	return schema == true || isObject && !slices.ContainsFunc(slices.Collect(maps.Keys(source)), func(key string) bool {
		_, known := keywords[key]
		return known || strings.HasSuffix(key, "Ref") || strings.HasPrefix(key, kubernetes)
	})
}
