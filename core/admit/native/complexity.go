package native

import (
	"fmt"
	"regexp/syntax"
	"strings"

	"github.com/grove-coordination/grove/core/admit/native/expression"
	"github.com/grove-coordination/grove/sdk/shared/pattern"
	"github.com/grove-coordination/grove/sdk/validators/schema"
)

// The compiler of schemas takes a time that grows with the square of the subschemas. It also copies a list of all of them
// for each part that only a reference makes a subschema.
const (
	maxSchemaParts  = 25_000 // objects, lists and booleans
	maxOtherTargets = 500    // of references that do not lead into $defs or definitions
)

// The compiler also keeps the whole path of each part, and writes out the repeats of each regular expression.
const (
	maxPathBytes    = 2 << 20
	maxPatternSteps = 200_000
)

// CheckNew refuses a rule that would take too much time or memory to compile, or that names a wrong time zone. It is for
// new rules: those in force stay in force. It leaves other mistakes to [Load].
func CheckNew(r Rule) error {
	if r.CEL != "" {
		if err := expression.CheckTypes(r.CEL); err != nil {
			return fmt.Errorf("cel: %w", err)
		}
	}
	for _, check := range append([]expression.Check{{CEL: r.CEL}}, r.Checks...) {
		if err := expression.CheckZones(check.CEL); err != nil {
			return fmt.Errorf("cel: %w", err)
		}
	}
	switch size := sizeOf(r); {
	case size.patternError != nil:
		return fmt.Errorf("schema: %w", size.patternError)
	case size.parts > maxSchemaParts:
		return fmt.Errorf("schema: it has %d objects, lists and booleans, and at most %d are allowed: split it into several rules", size.parts, maxSchemaParts)
	case len(size.targets) > maxOtherTargets:
		return fmt.Errorf("schema: it refers to more than %d parts outside $defs: move them there", maxOtherTargets)
	case size.pathBytes > maxPathBytes:
		return fmt.Errorf("schema: the paths of its parts have more than %d MiB together: use shorter names", maxPathBytes>>20)
	case size.patternSteps > maxPatternSteps:
		return fmt.Errorf("schema: its regular expressions are longer than %d with their repeats written out: use maxLength", maxPatternSteps)
	case memoryOf(r, size) > maxMemory:
		return fmt.Errorf("the rule would take more than %d MiB of memory: use fewer or shorter expressions and patterns", maxMemory>>20)
	}
	return nil
}

// schemaSize measures what makes a schema slow to compile, or large.
type schemaSize struct {
	bytes        int             // of its text
	parts        int             // objects, lists and booleans
	pathBytes    int             // of their paths
	patternSteps int             // of its regular expressions
	targets      map[string]bool // of references outside $defs and definitions

	scalars      int             // the values that are no parts
	patternBytes int             // of its compiled regular expressions
	patternError error           // a regular expression is too large to parse
	expressions  map[string]bool // in x-kubernetes-validations
}

func sizeOf(r Rule) *schemaSize {
	text := r.Schema
	if r.Builtin == "json-schema" {
		text = r.Settings
	}
	document, _ := schema.ParseJSON(text)
	size := &schemaSize{targets: map[string]bool{}, expressions: map[string]bool{}, bytes: len(text)}
	if document != nil {
		size.add(document, 0)
	}
	return size
}

// add measures a value whose path has so many bytes.
func (s *schemaSize) add(value any, path int) {
	switch value := value.(type) {
	case bool:
	case []any:
		for _, item := range value {
			s.add(item, path+2)
		}
	case map[string]any:
		ref, _ := value["$ref"].(string)
		if _, to, ok := strings.Cut(ref, "#/"); ok && !strings.HasPrefix(to, "$defs/") && !strings.HasPrefix(to, "definitions/") {
			s.targets[ref] = true
		}
		for _, key := range []string{"rule", "messageExpression"} {
			if text, ok := value[key].(string); ok {
				s.expressions[text] = true
			}
		}
		if source, ok := value["pattern"].(string); ok {
			s.addPattern(source)
		}
		patterns, _ := value["patternProperties"].(map[string]any)
		for source := range patterns {
			s.addPattern(source)
		}
		for key, item := range value {
			s.add(item, path+1+len(key))
		}
	default:
		s.scalars++
		return
	}
	s.parts, s.pathBytes = s.parts+1, s.pathBytes+path
}

func (s *schemaSize) addPattern(source string) {
	if s.patternSteps > maxPatternSteps || s.patternBytes > maxMemory {
		return
	}
	s.patternBytes += schema.PatternMemory(source)
	if _, err := pattern.CheckClasses(source); err != nil {
		s.patternError = err
	} else if parsed, err := syntax.Parse(source, syntax.Perl); err == nil {
		s.patternSteps += steps(parsed)
	}
}

// steps estimates the instructions of a compiled regular expression.
func steps(re *syntax.Regexp) int {
	n := 0
	for _, part := range re.Sub {
		n += steps(part)
	}
	switch re.Op {
	case syntax.OpLiteral:
		return len(re.Rune)
	case syntax.OpRepeat:
		return n * max(re.Min, re.Max, 1)
	}
	return n + 1
}
