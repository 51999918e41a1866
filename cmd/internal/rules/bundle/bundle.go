// Package bundle makes one JSON Schema out of a file and the files that it refers to. It reads only files, and fetches
// nothing.
package bundle

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk/validators/schema"
)

// Reader returns the content of a file as JSON.
type Reader func(file string) (json.RawMessage, error)

// Schema returns a schema that refers only to itself. Name is a file, optionally with # and a JSON pointer to the schema in
// it. The file can be a CustomResourceDefinition of Kubernetes. A small file that needs no other one is returned as it is.
func Schema(name string, read Reader) (json.RawMessage, error) {
	fragment := ""
	if _, err := os.Stat(name); err != nil {
		name, fragment, _ = strings.Cut(name, "#")
	}
	b := &bundler{library: newLibrary(read), names: map[place]string{}, definitions: map[string]any{}}
	main, err := b.open(name)
	if err != nil {
		return nil, err
	}
	if b.root, err = main.schemaAt(fragment); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	b.draft, b.folder = main.draft, "$defs"
	if b.draft < 2019 {
		b.folder = "definitions"
	}
	b.fromCRD = field(main.value, "kind") == "CustomResourceDefinition"
	result := b.copyAll()
	switch {
	case b.err != nil:
		return nil, b.err
	case len(b.files) == 1 && b.root.pointer == "" && (len(main.text) <= maxAnnotated || b.doubt != nil):
		return main.text, nil
	case b.doubt != nil:
		return nil, b.doubt
	}
	if object, ok := result.(map[string]any); ok {
		if b.fromCRD {
			object[schema.CRDKeyword] = true
		}
		if draft := field(main.value, "$schema"); draft != nil {
			object["$schema"] = draft
		}
		if len(b.definitions) > 0 {
			object[b.folder] = b.definitions
		}
	}
	text, err := json.Marshal(result)
	if len(text) <= maxAnnotated {
		return text, err
	}
	for _, object := range b.copies {
		maps.DeleteFunc(object, func(key string, _ any) bool { return annotation.MatchString(key) })
	}
	return json.Marshal(result)
}

// A schema of more than maxAnnotated bytes loses its annotations, so that it fits into a node beside its previous version.
const maxAnnotated = 256 << 10

var annotation = regexp.MustCompile(`^(title|description|markdownDescription|examples|\$comment|_metadata|x-(intellij|taplo|tombi).*)$`)

// bundler copies a schema, and each target of its references into its definitions.
type bundler struct {
	*library
	root        place
	draft       int    // of the result
	folder      string // its keyword for definitions
	names       map[place]string
	definitions map[string]any
	todo        []place
	copies      []map[string]any // all subschemas of the result
	fromCRD     bool

	err   error // the first file that cannot be read
	doubt error // the first reference that cannot be copied; the server judges that of a single file
}

func (b *bundler) copyAll() any {
	value, _ := b.root.value()
	result := b.copy(value, b.root)
	for ; len(b.todo) > 0 && b.err == nil; b.todo = b.todo[1:] {
		value, _ := b.todo[0].value()
		b.definitions[b.names[b.todo[0]]] = b.copy(value, b.todo[0])
	}
	return result
}

// These keywords hold a schema or a list of schemas, hold a schema for each key, or lose their meaning in a copy.
var (
	holdsSchemas = strings.Fields("allOf anyOf oneOf not if then else items prefixItems additionalItems unevaluatedItems contains " +
		"propertyNames additionalProperties unevaluatedProperties contentSchema")
	holdsByKey = strings.Fields("properties patternProperties dependentSchemas dependencies")
	notCopied  = strings.Fields("$schema $id id $anchor $dynamicAnchor $recursiveAnchor $defs definitions")
)

// copy returns a copy of a schema, or of a list of schemas, whose references lead into the result.
func (b *bundler) copy(value any, at place) any {
	switch value := value.(type) {
	case []any:
		list := make([]any, len(value))
		for i := range value {
			list[i] = b.copy(value[i], at.below(strconv.Itoa(i)))
		}
		return list
	case map[string]any:
		object := map[string]any{}
		for _, key := range slices.Sorted(maps.Keys(value)) {
			if !slices.Contains(notCopied, key) {
				object[key] = b.copyKeyword(key, value[key], at)
			}
		}
		b.modernize(object, at.file.draft)
		if b.fromCRD && (object["nullable"] == true || object["type"] == nil && partInBranch.MatchString(at.pointer)) {
			spareNull(object)
		}
		b.copies = append(b.copies, object)
		return object
	}
	return value
}

func (b *bundler) copyKeyword(key string, value any, at place) any {
	ref, isText := value.(string)
	byKey, isObject := value.(map[string]any)
	switch {
	case key == "$ref" && isText:
		return b.refer(ref, at)
	case key == "$dynamicRef" || key == "$recursiveRef":
		b.doubt = cmp.Or(b.doubt, fmt.Errorf("%s: %s cannot be joined with other files: use $ref", at, key))
	case slices.Contains(holdsSchemas, key):
		return b.copy(value, at.below(key))
	case slices.Contains(holdsByKey, key) && isObject:
		object := map[string]any{}
		for _, name := range slices.Sorted(maps.Keys(byKey)) {
			object[name] = b.copy(byKey[name], at.below(key).below(name))
		}
		return object
	}
	return value
}

// modernize rewrites the keywords that the draft of the result spells in another way than OpenAPI 3.0 or an earlier draft.
func (b *bundler) modernize(object map[string]any, from int) {
	for exclusive, bound := range map[string]string{"exclusiveMinimum": "minimum", "exclusiveMaximum": "maximum"} {
		switch {
		case b.draft == 4:
		case object[exclusive] == false:
			delete(object, exclusive)
		case object[exclusive] == true && object[bound] != nil:
			object[exclusive] = object[bound]
			delete(object, bound)
		}
	}
	if items, isList := object["items"].([]any); isList && from < 2020 && b.draft == 2020 && object["prefixItems"] == nil {
		object["prefixItems"], object["items"] = items, cmp.Or(object["additionalItems"], any(true))
		delete(object, "additionalItems")
	}
}

var notInName = regexp.MustCompile(`[^A-Za-z0-9._-]+`)

// refer returns the reference in the result for one in a file.
func (b *bundler) refer(ref string, at place) string {
	target, err := b.resolve(ref, at)
	switch {
	case errors.Is(err, errMetaschema):
		return ref
	case errors.Is(err, errNoPart):
		b.doubt = cmp.Or(b.doubt, fmt.Errorf("%s: $ref %q: %w", at, ref, err))
		return ref
	case err != nil:
		b.err = cmp.Or(b.err, fmt.Errorf("%s: $ref %q: %w", at, ref, err))
		return ref
	case target == b.root:
		return "#"
	}
	if b.names[target] == "" {
		stem := path.Base(target.file.url.Path)
		if target.pointer != "" {
			stem += "-" + path.Base(target.pointer)
		}
		stem = notInName.ReplaceAllString(stem, "_")
		name := stem
		for i := 2; b.definitions[name] != nil; i++ {
			name = fmt.Sprint(stem, "-", i)
		}
		b.names[target], b.definitions[name], b.todo = name, true, append(b.todo, target)
	}
	return "#/" + b.folder + "/" + b.names[target]
}
