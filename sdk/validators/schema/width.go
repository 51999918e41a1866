package schema

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// A schema whose parts refer to each other can apply a number of them to one value that grows exponentially, with the size
// of the schema or with the depth of the document. The width of a schema is the most steps that any one value can take. To
// find it, the explorer follows the lists of subschemas that apply to one value into every property and item, until no list
// is new.
const (
	maxWidth    = 10_000
	maxEffort   = 2_000_000 // steps of the explorer
	enumPerStep = 8         // entries of an enum or of required that count as one step
)

// errTooWide says that a schema must be metered.
var errTooWide = errors.New("the schema has no width within the limits")

type subschema = *jsonschema.Schema

type explorer struct {
	root    subschema
	anchors map[string]int // how often the document declares each dynamic anchor
	numbers map[subschema]int
	reached map[subschema]bool // those that apply to some value
	seen    map[string]bool
	todo    [][]subschema
	effort  int
}

// measureWidth returns the width of a schema and the subschemas that it applies, or errTooWide if the width is too large or
// has no bound.
func measureWidth(root subschema, anchors map[string]int) (width int, reached map[subschema]bool, err error) {
	e := &explorer{root: root, anchors: anchors, numbers: map[subschema]int{}, reached: map[subschema]bool{}, seen: map[string]bool{}}
	for e.enqueue([]subschema{root}); len(e.todo) > 0; {
		entered := e.todo[len(e.todo)-1]
		e.todo = e.todo[:len(e.todo)-1]
		var applied application
		for _, s := range entered {
			if err := e.apply(s, &applied, nil); err != nil {
				return 0, nil, faultAt(s, err)
			}
		}
		width = max(width, applied.steps)
		e.enterProperties(applied.schemas)
		e.enterItems(applied.schemas)
		if e.effort > maxEffort {
			return 0, nil, errTooWide
		}
	}
	return width, e.reached, nil
}

func countAnchors(value any, counts map[string]int) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			countAnchors(item, counts)
		}
	case map[string]any:
		if anchor, ok := value["$dynamicAnchor"].(string); ok {
			counts[anchor]++
		}
		for _, item := range value {
			countAnchors(item, counts)
		}
	}
}

// enqueue adds the subschemas of one value to the work, unless another value has the same.
func (e *explorer) enqueue(schemas []subschema) {
	schemas = slices.DeleteFunc(schemas, func(s subschema) bool { return s == nil })
	numbers := make([]int, len(schemas))
	for i, s := range schemas {
		if e.numbers[s] == 0 {
			e.numbers[s] = len(e.numbers) + 1
		}
		numbers[i] = e.numbers[s]
	}
	slices.Sort(numbers)
	e.effort += len(numbers)
	if key := fmt.Sprint(numbers); len(schemas) > 0 && !e.seen[key] {
		e.seen[key] = true
		e.todo = append(e.todo, schemas)
	}
}

// application holds the subschemas that are applied to one value, with repetitions.
type application struct {
	schemas []subschema
	steps   int
}

// apply adds a subschema and all that it applies to the same value. Outer are the subschemas that have led to it.
func (e *explorer) apply(s subschema, to *application, outer []subschema) error {
	if s == nil {
		return nil
	}
	e.reached[s] = true
	e.effort += 1 + len(outer)
	to.schemas = append(to.schemas, s)
	to.steps += 1 + len(s.PatternProperties) + len(s.Required)/enumPerStep
	if s.Enum != nil {
		to.steps += len(s.Enum.Values) / enumPerStep
	}
	switch {
	case slices.Contains(outer, s):
		return errEndless
	case to.steps > maxWidth:
		return errTooWide
	}
	dynamic, err := e.dynamicTargets(s)
	if err != nil {
		return err
	}
	next := slices.Concat([]subschema{s.Ref, s.Not, s.If, s.Then, s.Else}, dynamic, s.AllOf, s.AnyOf, s.OneOf, sortedValues(s.DependentSchemas))
	for _, dependency := range sortedValues(s.Dependencies) {
		next = append(next, asSchema(dependency))
	}
	outer = append(outer, s)
	for _, inner := range next {
		if err := e.apply(inner, to, outer); err != nil {
			return err
		}
	}
	return nil
}

// dynamicTargets resolves $recursiveRef and $dynamicRef. The outermost anchor wins, and the root is the outermost schema.
func (e *explorer) dynamicTargets(s subschema) (targets []subschema, err error) {
	if target := s.RecursiveRef; target != nil && target.RecursiveAnchor && e.root.RecursiveAnchor {
		targets = append(targets, e.root)
	} else {
		targets = append(targets, target)
	}
	switch ref := s.DynamicRef; {
	case ref == nil:
	case ref.Anchor != "" && ref.Ref.DynamicAnchor == ref.Anchor && e.root.DynamicAnchor == ref.Anchor:
		targets = append(targets, e.root)
	case e.anchors[ref.Anchor] > 1:
		return nil, fmt.Errorf("the $dynamicAnchor %q is declared twice, and not by the root: use $ref", ref.Anchor)
	default:
		targets = append(targets, ref.Ref)
	}
	return targets, nil
}

// enterProperties enqueues the subschemas of each named property, of any other property, and of the names.
func (e *explorer) enterProperties(applied []subschema) {
	names := map[string]bool{}
	var other, ofNames []subschema
	for _, s := range applied {
		for name := range s.Properties {
			names[name] = true
		}
		e.effort += len(s.Properties)
		other = slices.AppendSeq(append(other, asSchema(s.AdditionalProperties), s.UnevaluatedProperties), maps.Values(s.PatternProperties))
		ofNames = append(ofNames, s.PropertyNames)
	}
	e.enqueue(other)
	e.enqueue(ofNames)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if e.effort += len(applied); e.effort > maxEffort {
			return
		}
		var schemas []subschema
		for _, s := range applied {
			schemas = append(schemas, ofProperty(s, name)...)
			e.effort += len(s.PatternProperties)
		}
		e.enqueue(schemas)
	}
}

func ofProperty(s subschema, name string) (schemas []subschema) {
	if named := s.Properties[name]; named != nil {
		schemas = append(schemas, named)
	}
	for pattern, matched := range s.PatternProperties {
		if pattern.MatchString(name) {
			schemas = append(schemas, matched)
		}
	}
	if len(schemas) == 0 {
		return []subschema{asSchema(s.AdditionalProperties), s.UnevaluatedProperties}
	}
	return schemas
}

// enterItems enqueues the subschemas of each position that has its own, and of the rest of a list.
func (e *explorer) enterItems(applied []subschema) {
	for i, more := 0, true; more && e.effort <= maxEffort; i++ {
		var schemas []subschema
		more = false
		for _, s := range applied {
			prefix, isList := s.Items.([]subschema)
			if !isList {
				prefix = s.PrefixItems
			}
			if schemas = append(schemas, s.Contains); i < len(prefix) {
				schemas, more = append(schemas, prefix[i]), true
			} else {
				schemas = append(schemas, asSchema(s.Items), asSchema(s.AdditionalItems), s.Items2020, s.UnevaluatedItems)
			}
		}
		e.effort += len(applied)
		e.enqueue(schemas)
	}
}

// asSchema returns the value of a keyword if it is a subschema, and otherwise nil.
func asSchema(value any) subschema {
	s, _ := value.(subschema)
	return s
}

func sortedValues[V any](m map[string]V) (values []V) {
	for _, key := range slices.Sorted(maps.Keys(m)) {
		values = append(values, m[key])
	}
	return values
}
