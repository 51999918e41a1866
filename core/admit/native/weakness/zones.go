package weakness

import (
	"errors"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/core/admit/native/expression"
	"github.com/grove-coordination/grove/sdk/validators/schema"
)

// Zones returns a line for each expression, also in the schema, that names a time zone which only a machine can supply.
func Zones(r Rule) (lines []string) {
	document, _ := schema.ParseJSON(r.Schema)
	for _, text := range appendValidations(slices.Clone(r.Expressions), document) {
		err := expression.CheckZones(text)
		if errors.Is(err, expression.ErrZone) {
			lines = append(lines, line("cel: %v; Local counts as UTC, and an unknown zone is an error", err))
		}
	}
	return lines
}

// appendValidations appends the expressions of all x-kubernetes-validations in a part of a schema.
func appendValidations(texts []string, part any) []string {
	switch part := part.(type) {
	case []any:
		for _, item := range part {
			texts = appendValidations(texts, item)
		}
	case map[string]any:
		validations, _ := part["x-kubernetes-validations"].([]any)
		for _, each := range validations {
			validation, _ := each.(map[string]any)
			text, _ := validation["rule"].(string)
			texts = append(texts, text)
		}
		for _, key := range slices.Sorted(maps.Keys(part)) {
			texts = appendValidations(texts, part[key])
		}
	}
	return texts
}
