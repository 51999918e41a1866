package schema

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// graph holds the subschemas of a schema as an [evaluation] needs them. It does not change once it is built.
type graph map[subschema]*vertex

// vertex holds the keywords of one subschema in a fixed order.
type vertex struct {
	assertions subschema // the keywords that hold no subschema, which the library checks
	price      int       // of the assertions, without the size of the value
	compares   bool      // the assertions read all of a list or an object
	pattern    int       // the size of that keyword's program

	refs       []subschema
	names      subschema // of the keyword propertyNames
	patterns   []patternProperty
	dependents []dependent
}

type patternProperty struct {
	pattern jsonschema.Regexp
	size    int
	schema  subschema
}

// dependent is a subschema that applies to an object with a property.
type dependent struct {
	name   string
	schema subschema
}

// newGraph returns the graph of a schema. Anchors counts the declarations of each dynamic anchor in its document.
func newGraph(root subschema, anchors map[string]int) (graph, error) {
	all, g := reachable(root), graph{}
	declared := map[string][]subschema{} // by the name of the anchor; $recursiveAnchor has none
	for _, s := range all {
		if s.RecursiveAnchor || s.DynamicAnchor != "" {
			declared[s.DynamicAnchor] = append(declared[s.DynamicAnchor], s)
		}
	}
	for _, s := range all {
		target, dynamic := s.RecursiveRef, s.RecursiveRef != nil && s.RecursiveRef.RecursiveAnchor
		if ref := s.DynamicRef; ref != nil {
			target, dynamic = ref.Ref, ref.Anchor != "" && ref.Anchor == ref.Ref.DynamicAnchor
		}
		if dynamic {
			target = outermost(root, declared[target.DynamicAnchor], anchors[target.DynamicAnchor])
			if target == nil {
				return nil, faultAt(s, errors.New("the anchor of this dynamic reference is declared twice, and not by the root: use $ref"))
			}
		}
		g[s] = newVertex(s)
		g[s].refs = present(s.Ref, target)
	}
	finished := map[subschema]bool{}
	for _, s := range all {
		looping := g.findLoop(s, finished)
		if looping != nil {
			return nil, faultAt(looping, errEndless)
		}
	}
	return g, nil
}

var errEndless = errors.New("the schema refers to itself without end")

// faultAt returns an error that names the place of a subschema.
func faultAt(s subschema, err error) error {
	return fmt.Errorf("%s: %w", cmp.Or(strings.TrimPrefix(s.Location, schemaURL+"#"), "/"), err)
}

// outermost returns the declaration of an anchor that wins, or nil if that depends on the way to the reference. Own
// counts the declarations in the document.
func outermost(root subschema, declared []subschema, own int) subschema {
	first := declared[0]
	onlyMeta := !slices.ContainsFunc(declared, func(s subschema) bool { return !ofMetaschema(s) })
	if first == root || len(declared) == 1 && own <= 1 || onlyMeta && own == 0 && strings.HasSuffix(first.Location, "/schema#") {
		return first
	}
	return nil
}

// findLoop returns a subschema that applies itself to the same value, or nil. Finished is false for those that led to s.
func (g graph) findLoop(s subschema, finished map[subschema]bool) subschema {
	switch done, begun := finished[s]; {
	case done:
		return nil
	case begun:
		return s
	}
	finished[s] = false
	for _, next := range append(branchesOf(s), g[s].refs...) {
		looping := g.findLoop(next, finished)
		if looping != nil {
			return looping
		}
	}
	finished[s] = true
	return nil
}

// reachable returns a schema and all subschemas to which it leads, the nearest first.
func reachable(root subschema) []subschema {
	all, seen := []subschema{root}, map[subschema]bool{root: true}
	for i := 0; i < len(all); i++ {
		s := all[i]
		first, rest := itemSchemas(s)
		next := slices.Concat(always(s), branchesOf(s), first, sortedValues(s.Properties),
			present(rest, s.Contains, s.UnevaluatedItems, asSchema(s.AdditionalProperties), s.UnevaluatedProperties, namesOf(s)))
		for _, pattern := range sortedPatterns(s) {
			next = append(next, s.PatternProperties[pattern])
		}
		for _, sub := range next {
			if !seen[sub] {
				seen[sub], all = true, append(all, sub)
			}
		}
	}
	return all
}

// branchesOf returns the subschemas that s can apply to its own value, without its references.
func branchesOf(s subschema) []subschema {
	list := slices.Concat(present(s.Not, s.If, s.Then, s.Else), s.AllOf, s.AnyOf, s.OneOf)
	for _, d := range dependentsOf(s) {
		list = append(list, d.schema)
	}
	return list
}

func dependentsOf(s subschema) (list []dependent) {
	for _, name := range slices.Sorted(maps.Keys(s.Dependencies)) {
		if sub, ok := s.Dependencies[name].(subschema); ok {
			list = append(list, dependent{name, sub})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.DependentSchemas)) {
		list = append(list, dependent{name, s.DependentSchemas[name]})
	}
	return list
}

// namesOf returns the subschema of propertyNames, also after [replaceComparisons].
func namesOf(s subschema) subschema {
	for _, extension := range s.Extensions {
		if p, ok := extension.(propertyNames); ok {
			return p.names
		}
	}
	return s.PropertyNames
}

func sortedPatterns(s subschema) []jsonschema.Regexp {
	return slices.SortedFunc(maps.Keys(s.PatternProperties), func(a, b jsonschema.Regexp) int { return cmp.Compare(a.String(), b.String()) })
}

func present(list ...subschema) []subschema {
	return slices.DeleteFunc(list, func(s subschema) bool { return s == nil })
}

// onlyRefers reports whether the draft of a subschema ignores the keywords beside its $ref.
func onlyRefers(s subschema) bool { return s.Ref != nil && s.DraftVersion < 2019 }

func newVertex(s subschema) *vertex {
	a := assertionsOf(s)
	v := &vertex{assertions: a, compares: len(a.Extensions) > 0, pattern: sizeOf(a.Pattern), names: namesOf(s), dependents: dependentsOf(s)}
	entries := len(a.Required) + len(v.dependents)
	for _, names := range a.DependentRequired {
		entries += 1 + len(names)
	}
	for _, dependency := range a.Dependencies {
		names, _ := dependency.([]string)
		entries += 1 + len(names)
	}
	if a.Enum != nil {
		entries += weigh(a.Enum.Values)
	}
	if a.Const != nil {
		entries += weigh(*a.Const)
	}
	v.price = visitPrice + entries/enumPerStep
	for _, pattern := range sortedPatterns(s) {
		v.patterns = append(v.patterns, patternProperty{pattern, sizeOf(pattern), s.PatternProperties[pattern]})
	}
	return v
}

// assertionsOf returns a schema with those keywords of s that hold no subschema.
func assertionsOf(s subschema) subschema {
	a := &jsonschema.Schema{DraftVersion: s.DraftVersion, Bool: s.Bool, Types: s.Types, Enum: s.Enum, Const: s.Const, Format: s.Format}
	if onlyRefers(s) {
		return a
	}
	a.MinProperties, a.MaxProperties, a.Required, a.DependentRequired = s.MinProperties, s.MaxProperties, s.Required, s.DependentRequired
	a.MinItems, a.MaxItems, a.UniqueItems = s.MinItems, s.MaxItems, s.UniqueItems
	a.MinLength, a.MaxLength, a.Pattern = s.MinLength, s.MaxLength, s.Pattern
	a.Minimum, a.Maximum, a.MultipleOf = s.Minimum, s.Maximum, s.MultipleOf
	a.ExclusiveMinimum, a.ExclusiveMaximum = s.ExclusiveMinimum, s.ExclusiveMaximum
	a.Dependencies = maps.Clone(s.Dependencies)
	maps.DeleteFunc(a.Dependencies, func(_ string, dependency any) bool { return asSchema(dependency) != nil })
	for _, extension := range s.Extensions {
		if _, holdsSchema := extension.(propertyNames); !holdsSchema {
			a.Extensions = append(a.Extensions, extension)
		}
	}
	replaceComparisons(a) // for a part of a metaschema
	return a
}
