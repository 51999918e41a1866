package native

import (
	"encoding/json"
	"errors"

	"k8s.io/kube-openapi/pkg/validation/strfmt"

	"github.com/grove-coordination/grove/sdk/validators/schema"
)

// compileSchema compiles the schema of a rule. If it is from a CustomResourceDefinition, compileSchema also sets r.crd.
func (r *Rule) compileSchema() (*schema.Schema, error) {
	if !r.Strict {
		return schema.Compile(r.Schema)
	}
	value, _ := schema.ParseJSON(r.Schema) // the compiler reports the mistakes
	if root, _ := value.(map[string]any); root[schema.CRDKeyword] == true {
		r.crd = root
		return schema.CompileCRD(r.Schema, func(format, text string) bool {
			return !strfmt.Default.ContainsName(format) || strfmt.Default.Validates(format, text)
		})
	}
	return schema.CompileStrict(r.Schema)
}

// AtLevel7 returns the rule as members below feature level 8 understand it. They ignore that a schema is from a CRD.
func (r Rule) AtLevel7() Rule {
	var root map[string]json.RawMessage
	if json.Unmarshal(r.Schema, &root) == nil && root[schema.CRDKeyword] != nil {
		delete(root, schema.CRDKeyword)
		r.Schema, _ = json.Marshal(root) // it was JSON
		r.crd = nil
	}
	return r
}

// forSchema returns the parser whose values the schema and its x-kubernetes-validations see.
func (r *Rule) forSchema(parse parseFunc) parseFunc {
	if r.crd == nil {
		return parse
	}
	return func(data []byte) (any, error) {
		value, err := parse(data)
		room := maxResourceSteps
		value = asResource(value, r.crd, true, &room)
		if room < 0 {
			return nil, errors.New("with its defaults, the document is too large for a rule from a CRD")
		}
		return value, err
	}
}

// maxResourceSteps limits asResource to about a million values. It counts valueSteps for a value, and one for a property.
const maxResourceSteps, valueSteps = 20_000_000, 20

// asResource returns a copy of a value as Kubernetes validates it: with its defaults, and without unknown fields and the
// nulls that the schema does not allow. Without keywords, it keeps everything.
func asResource(value any, keywords map[string]any, isRoot bool, room *int) any {
	if value == nil && keywords["nullable"] != true {
		value = keywords["default"]
	}
	properties, _ := keywords["properties"].(map[string]any)
	*room -= valueSteps + len(properties)
	if *room < 0 {
		return nil
	}
	switch value := value.(type) {
	case []any:
		items, _ := keywords["items"].(map[string]any)
		list := make([]any, len(value))
		for i := range value {
			list[i] = asResource(value[i], items, false, room)
		}
		return list
	case map[string]any:
		object := make(map[string]any, len(value))
		keepsAll := keywords == nil || keywords["x-kubernetes-preserve-unknown-fields"] == true || keywords["additionalProperties"] != nil
		isResource := isRoot || keywords["x-kubernetes-embedded-resource"] == true
		for name, item := range value {
			if text, _ := item.(string); isResource && !isRoot && text == "" && (name == "apiVersion" || name == "kind") {
				continue // an embedded resource needs both as texts, so the schema reports the field as missing
			}
			field, known := properties[name].(map[string]any)
			if !known {
				field, _ = keywords["additionalProperties"].(map[string]any)
			}
			if isResource && (name == "apiVersion" || name == "kind" || name == "metadata") {
				field, known = nil, item != nil
			}
			item = asResource(item, field, false, room)
			if (known || keepsAll) && (item != nil || field == nil || field["nullable"] == true) {
				object[name] = item
			}
		}
		for name, field := range properties {
			field, _ := field.(map[string]any)
			if _, given := value[name]; !given && field["default"] != nil {
				object[name] = asResource(field["default"], field, false, room)
			}
		}
		return object
	}
	return value
}
