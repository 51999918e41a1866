package native

import (
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/core/internal/native/expression"
	"github.com/grove-coordination/grove/sdk/validators/schema"
)

// The compiler of schemas takes a time that grows with the square of the subschemas. It also copies a list of all of them
// for each part that only a reference makes a subschema.
const (
	maxSchemaParts  = 10_000 // objects, lists and booleans
	maxOtherTargets = 500    // of references that do not lead into $defs or definitions
)

// CheckNew refuses a rule that would take too long to compile. It is for new rules: those in force stay in force. It leaves
// other mistakes to [Load].
func CheckNew(r Rule) error {
	if r.CEL != "" {
		if err := expression.CheckTypes(r.CEL); err != nil {
			return fmt.Errorf("cel: %w", err)
		}
	}
	text := r.Schema
	if r.Builtin == "json-schema" {
		text = r.Settings
	}
	document, _ := schema.ParseJSON(text)
	targets := make(map[string]bool)
	switch parts := countParts(document, targets); {
	case parts > maxSchemaParts:
		return fmt.Errorf("schema: it has %d objects, lists and booleans, and at most %d are allowed", parts, maxSchemaParts)
	case len(targets) > maxOtherTargets:
		return fmt.Errorf("schema: it refers to more than %d parts outside $defs: move them there", maxOtherTargets)
	}
	return nil
}

// countParts counts the objects, lists and booleans of a value, and adds the targets of its other references.
func countParts(value any, targets map[string]bool) (parts int) {
	switch value := value.(type) {
	case bool:
	case []any:
		for _, item := range value {
			parts += countParts(item, targets)
		}
	case map[string]any:
		ref, _ := value["$ref"].(string)
		if _, to, ok := strings.Cut(ref, "#/"); ok && !strings.HasPrefix(to, "$defs/") && !strings.HasPrefix(to, "definitions/") {
			targets[ref] = true
		}
		for _, item := range value {
			parts += countParts(item, targets)
		}
	default:
		return 0
	}
	return parts + 1
}
