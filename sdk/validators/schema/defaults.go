package schema

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// Defaults fills in the missing properties of documents from the keyword default. Many goroutines may use it at once.
type Defaults struct {
	schema *Schema
	plans  map[*jsonschema.Schema]*plan // of the subschemas that lead to a default
}

// plan is what one subschema does for the defaults. The order of its lists is fixed, so a document always gets the same
// ones.
type plan struct {
	names    []string        // of the properties that have a default, or lead to one
	values   map[string]*any // their defaults
	patterns []jsonschema.Regexp
	size     int // of the largest pattern, if the schema is metered
}

// Defaults returns the defaults of a schema. It is an error if there are none, or if one does not fit its own schema.
func (s *Schema) Defaults() (*Defaults, error) {
	all, parents := []*jsonschema.Schema{s.compiled}, map[*jsonschema.Schema][]*jsonschema.Schema{s.compiled: nil}
	var leading []*jsonschema.Schema
	known := knownDefaults{}
	for i := 0; i < len(all); i++ {
		for _, child := range fillable(all[i]) {
			if _, seen := parents[child]; !seen {
				all = append(all, child)
			}
			parents[child] = append(parents[child], all[i])
		}
		for _, property := range all[i].Properties {
			if known.of(property, 0) != nil {
				leading = append(leading, all[i])
				break
			}
		}
	}
	d := &Defaults{schema: s, plans: make(map[*jsonschema.Schema]*plan)}
	for i := 0; i < len(leading); i++ {
		if d.plans[leading[i]] == nil {
			d.plans[leading[i]], leading = new(plan), append(leading, parents[leading[i]]...)
		}
	}
	if len(d.plans) == 0 {
		return nil, errors.New("no property of the schema has a default")
	}
	for sub, p := range d.plans {
		p.names = slices.DeleteFunc(slices.Sorted(maps.Keys(sub.Properties)), func(name string) bool {
			return d.plans[sub.Properties[name]] == nil && known.of(sub.Properties[name], 0) == nil
		})
		p.values, p.patterns = map[string]*any{}, sortedPatterns(sub)
		for _, name := range p.names {
			p.values[name] = known.of(sub.Properties[name], 0)
		}
		for i := 0; i < len(p.patterns) && s.Metered(); i++ {
			p.size = max(p.size, sizeOf(p.patterns[i]))
		}
	}
	return d, d.checkValues()
}

// checkValues returns an error for the first default that its own schema refuses.
func (d *Defaults) checkValues() error {
	f := filler{Defaults: d, fuel: DefaultFuel}
	for _, sub := range slices.SortedFunc(maps.Keys(d.plans), func(a, b *jsonschema.Schema) int { return cmp.Compare(a.Location, b.Location) }) {
		for _, name := range d.plans[sub].names {
			property := sub.Properties[name]
			if given := d.plans[sub].values[name]; given != nil {
				f.added = 0
				value := f.clone(*given)
				if f.fill(property, value, 0); f.err != nil {
					return fmt.Errorf("the default of %.100q: %w", name, f.err)
				}
				err := f.validate(property, value)
				if err != nil {
					return fmt.Errorf("the default of %.100q does not fit its schema: %s", name, reason(err))
				}
			}
		}
	}
	return nil
}

// always returns the subschemas that apply to every value to which s applies.
func always(s *jsonschema.Schema) []*jsonschema.Schema {
	list := append([]*jsonschema.Schema{s.Ref, s.RecursiveRef}, s.AllOf...)
	if s.DynamicRef != nil {
		list = append(list, s.DynamicRef.Ref)
	}
	return slices.DeleteFunc(list, func(s *jsonschema.Schema) bool { return s == nil })
}

// fillable returns the subschemas of s in which defaults count.
func fillable(s *jsonschema.Schema) []*jsonschema.Schema {
	first, rest := itemSchemas(s)
	others, _ := s.AdditionalProperties.(*jsonschema.Schema)
	list := slices.Concat(always(s), s.AnyOf, s.OneOf, first, []*jsonschema.Schema{rest, others, s.Then, s.Else})
	list = slices.AppendSeq(slices.AppendSeq(list, maps.Values(s.Properties)), maps.Values(s.PatternProperties))
	list = slices.AppendSeq(list, maps.Values(dependentSchemas(s)))
	return slices.DeleteFunc(list, func(s *jsonschema.Schema) bool { return s == nil })
}

// itemSchemas returns the schemas of the first items of a list, and that of the others, in any draft.
func itemSchemas(s *jsonschema.Schema) (first []*jsonschema.Schema, rest *jsonschema.Schema) {
	switch items := s.Items.(type) {
	case *jsonschema.Schema:
		return nil, items
	case []*jsonschema.Schema:
		rest, _ = s.AdditionalItems.(*jsonschema.Schema)
		return items, rest
	}
	return s.PrefixItems, s.Items2020
}

// dependentSchemas returns the schemas that apply if an object has a property, in any draft.
func dependentSchemas(s *jsonschema.Schema) map[string]*jsonschema.Schema {
	if len(s.Dependencies) == 0 {
		return s.DependentSchemas
	}
	all := make(map[string]*jsonschema.Schema)
	maps.Copy(all, s.DependentSchemas)
	for name, dependency := range s.Dependencies {
		if sub, ok := dependency.(*jsonschema.Schema); ok {
			all[name] = sub
		}
	}
	return all
}

// knownDefaults remembers the defaults of subschemas, because many references can lead to the same one.
type knownDefaults map[nestedSchema]*any

type nestedSchema struct {
	schema subschema
	depth  int
}

// of returns the default of a property, also through references, or nil.
func (known knownDefaults) of(s *jsonschema.Schema, depth int) *any {
	if s.Default != nil || depth == MaxDepth {
		return s.Default
	}
	value, seen := known[nestedSchema{s, depth}]
	if seen {
		return value
	}
	for _, sub := range always(s) {
		if value == nil {
			value = known.of(sub, depth+1)
		}
	}
	known[nestedSchema{s, depth}] = value
	return value
}

// Fill adds the missing properties to a value of ParseJSON, in place. It reports whether it has added one, and returns its
// cost. The error says that this exceeds the fuel or another limit.
func (d *Defaults) Fill(value any, fuel uint64) (added bool, cost uint64, err error) {
	f := filler{Defaults: d, fuel: fuel}
	f.fill(d.schema.compiled, value, 0)
	return f.added > 0, f.cost, f.err
}

// maxAdded limits about how many bytes the defaults add to one document.
const maxAdded = 1 << 20

// filler fills in one document.
type filler struct {
	*Defaults
	fuel, cost uint64
	added      int
	err        error
}

// spend reports whether the work may go on.
func (f *filler) spend(cost uint64) bool {
	switch f.cost += cost; {
	case f.err != nil:
	case f.cost > f.fuel:
		f.err = errors.New("filling in the defaults takes too much fuel: write less at once, or raise the rule's fuel")
	case f.added > maxAdded:
		f.err = errors.New("the defaults would add more than 1 MiB")
	}
	return f.err == nil
}

// validate returns the errors of a default under its subschema.
func (f *filler) validate(s subschema, value any) error {
	if !f.schema.Metered() {
		return s.Validate(value)
	}
	g, _ := (*f.schema.graph)() // prepare has seen the error
	r, cost := g.evaluate(s, value, detailedCost, true)
	switch {
	case !f.spend(cost) || cost > detailedCost:
		return errors.New("checking it takes too much fuel")
	case r.failed:
		return r.fault
	}
	return nil
}

func (f *filler) fill(s *jsonschema.Schema, value any, depth int) {
	p := f.plans[s]
	if p == nil || !f.spend(1) {
		return
	}
	if depth >= MaxDepth {
		f.err = fmt.Errorf("with the defaults, %w", ErrTooDeep)
		return
	}
	switch value := value.(type) {
	case map[string]any:
		f.fillObject(s, p, value, depth)
	case []any:
		first, rest := itemSchemas(s)
		for i := 0; i < len(value) && f.spend(1); i++ {
			if i < len(first) {
				f.fill(first[i], value[i], depth+1)
			} else {
				f.fill(rest, value[i], depth+1)
			}
		}
	default:
		return
	}
	for _, sub := range always(s) {
		f.fill(sub, value, depth)
	}
	f.fillBranches(s, value, depth)
}

func (f *filler) fillObject(s *jsonschema.Schema, p *plan, object map[string]any, depth int) {
	for i := 0; i < len(p.names) && f.spend(1); i++ {
		name, property := p.names[i], s.Properties[p.names[i]]
		if _, has := object[name]; !has {
			if value := p.values[name]; value != nil {
				object[name] = f.clone(*value)
				f.added += len(name)
			}
		}
		f.fill(property, object[name], depth+1)
	}
	others, _ := s.AdditionalProperties.(*jsonschema.Schema)
	if f.plans[others] == nil && !slices.ContainsFunc(p.patterns, func(r jsonschema.Regexp) bool { return f.plans[s.PatternProperties[r]] != nil }) {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(object)) {
		known := s.Properties[name] != nil
		for _, pattern := range p.patterns {
			if f.spend(1+uint64(1+p.size)*uint64(len(name))/bytesPerStep) && pattern.MatchString(name) {
				known = true
				f.fill(s.PatternProperties[pattern], object[name], depth+1)
			}
		}
		if f.spend(1) && !known {
			f.fill(others, object[name], depth+1)
		}
	}
}

// fillBranches applies the subschemas that depend on the value. They see the defaults so far.
func (f *filler) fillBranches(s *jsonschema.Schema, value any, depth int) {
	fits := func(sub *jsonschema.Schema) bool {
		if f.err != nil {
			return false
		}
		fits, cost := f.schema.fits(sub, value, f.fuel-f.cost)
		return f.spend(cost) && fits
	}
	switch {
	case s.If == nil || f.plans[s.Then] == nil && f.plans[s.Else] == nil:
	case fits(s.If):
		f.fill(s.Then, value, depth)
	default:
		f.fill(s.Else, value, depth)
	}
	for _, branches := range [...][]*jsonschema.Schema{s.AnyOf, s.OneOf} {
		if slices.ContainsFunc(branches, func(sub *jsonschema.Schema) bool { return f.plans[sub] != nil }) {
			if i := slices.IndexFunc(branches, fits); i >= 0 {
				f.fill(branches[i], value, depth)
			}
		}
	}
	object, _ := value.(map[string]any)
	dependent := dependentSchemas(s)
	for _, name := range slices.Sorted(maps.Keys(dependent)) {
		if _, has := object[name]; f.spend(1) && has {
			f.fill(dependent[name], value, depth)
		}
	}
}

// clone returns a copy of a default, and counts its size.
func (f *filler) clone(value any) any {
	f.added += 2
	switch value := value.(type) {
	case string:
		f.added += len(value)
	case []any:
		list := make([]any, len(value))
		for i, item := range value {
			list[i] = f.clone(item)
		}
		return list
	case map[string]any:
		object := make(map[string]any, len(value))
		for key, item := range value {
			object[key] = f.clone(item)
			f.added += len(key)
		}
		return object
	}
	return value
}
