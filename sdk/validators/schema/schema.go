// Package schema checks documents against a JSON Schema, of draft 4 to 2020-12, with formats. A schema never fetches
// anything, fuel limits the time for a document, and the same document always gets the same cost and reason.
//
// Most schemas have a width, which bounds the cost of a document in advance, and the library checks those. The others are
// metered: an evaluation counts the steps for the document at hand.
package schema

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/grove-coordination/grove/sdk/validators/schema/internal/ecma"
)

// DefaultFuel is a good limit for the cost of one write.
const DefaultFuel = 20_000_000

// detailedCost is the highest cost at which Check collects the errors of a document. They take memory.
const detailedCost = 2_000_000

// The names by which the compiler knows a schema and its negation.
const (
	baseURL     = "grove://rule/"
	schemaURL   = baseURL + ".schema"
	negationURL = baseURL + ".negation"
)

// Schema is a compiled schema. Many goroutines may use it at once.
type Schema struct {
	compiled *jsonschema.Schema
	negation *jsonschema.Schema     // the library collects no errors below "not"
	width    int                    // the most steps that one value of a document can take; 0 if the schema is metered
	graph    *func() (graph, error) // builds it once. The pointer keeps Schema comparable

	hasUnevaluated bool // it has unevaluatedProperties or unevaluatedItems
}

// Metered reports whether the cost of a value is only known after checking it. That is so if several branches of the schema
// lead back to the same part, or if a pattern is not RE2.
func (s *Schema) Metered() bool { return s.width == 0 }

// noLoader refuses to load another schema.
type noLoader struct{}

// Load implements jsonschema.URLLoader.
func (noLoader) Load(string) (any, error) {
	return nil, errors.New("a schema can only refer to itself")
}

// Compile compiles a schema in JSON. Without the keyword $schema it is of draft 2020-12. The error is one line that names
// the place of the mistake.
func Compile(text []byte) (*Schema, error) { return prepare(text, false, nil) }

// CompileStrict is Compile for a schema that also checks the keywords and formats of OpenAPI and Kubernetes, such as
// nullable, int32 and x-kubernetes-list-type. It leaves x-kubernetes-validations to the caller.
func CompileStrict(text []byte) (*Schema, error) { return prepare(text, true, nil) }

// CRDKeyword is true at the root of a schema that comes from a CustomResourceDefinition of Kubernetes.
const CRDKeyword = "x-grove-crd"

// CompileCRD is CompileStrict with the caller's test for the formats of strings.
func CompileCRD(text []byte, fits func(format, text string) bool) (*Schema, error) {
	return prepare(text, true, fits)
}

func prepare(text []byte, strict bool, fits func(format, text string) bool) (*Schema, error) {
	s, document, reached, err := compile(text)
	for each := range reached {
		if strict {
			_, value := sourceOf(each, document)
			source, _ := value.(map[string]any)
			tighten(each, source)
			replaceFormat(each, source, fits)
		}
		if fits != nil && each.Enum != nil {
			refuseNull(each)
		}
		replaceComparisons(each)
		s.hasUnevaluated = s.hasUnevaluated || each.UnevaluatedProperties != nil || each.UnevaluatedItems != nil
	}
	if err == nil && s.Metered() {
		_, err = (*s.graph)()
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// compile returns a schema as the library compiles it, its document, and the subschemas that it applies.
func compile(text []byte) (s *Schema, document any, reached map[subschema]bool, err error) {
	if document, err = ParseJSON(text); err != nil {
		return nil, nil, nil, err
	}
	compiler := jsonschema.NewCompiler()
	compiler.UseLoader(noLoader{})
	compiler.DefaultDraft(jsonschema.Draft2020)
	compiler.AssertFormat()
	patterns := &patternCompiler{ecma: map[string]*ecma.Regexp{}}
	compiler.UseRegexpEngine(patterns.compile)
	negation := map[string]any{"not": map[string]any{"$ref": schemaURL}}
	err = cmp.Or(misspelled(document, ""), compiler.AddResource(schemaURL, document), compiler.AddResource(negationURL, negation))
	if err != nil {
		return nil, nil, nil, err
	}
	s = new(Schema)
	if s.compiled, err = compiler.Compile(schemaURL); err != nil {
		return nil, nil, nil, compileError(err)
	}
	if s.negation, err = compiler.Compile(negationURL); err != nil {
		return nil, nil, nil, compileError(err)
	}
	anchors := map[string]int{}
	countAnchors(document, anchors)
	s.graph = new(sync.OnceValues(func() (graph, error) { return newGraph(s.compiled, anchors) }))
	if len(patterns.ecma) == 0 {
		s.width, reached, err = measureWidth(s.compiled, anchors)
		if err != nil && !errors.Is(err, errTooWide) {
			return nil, nil, nil, err
		}
	}
	patterns.finished, patterns.metered = true, s.Metered()
	if s.Metered() {
		reached = map[subschema]bool{}
		for _, each := range reachable(s.compiled) {
			reached[each] = true
		}
	}
	return s, document, reached, nil
}

func compileError(err error) error {
	if invalid, ok := errors.AsType[*jsonschema.SchemaValidationError](err); ok {
		return errors.New("not a valid schema: " + reason(invalid.Err))
	}
	return errors.New(oneLine(strings.NewReplacer(schemaURL, "", baseURL, "").Replace(err.Error())))
}

// Cost returns an upper bound of the steps that Check takes to judge a value of ParseJSON. A metered schema counts them, and
// stops beyond DefaultFuel.
func (s *Schema) Cost(value any) uint64 {
	if s.Metered() {
		_, cost := s.fits(s.compiled, value, DefaultFuel)
		return cost
	}
	return uint64(s.width) * uint64(weigh(value))
}

// bytesPerStep is the length of a text that costs as much as one value.
const bytesPerStep = 64

func weigh(value any) int {
	weight := 1
	switch value := value.(type) {
	case string:
		weight += len(value) / bytesPerStep
	case []any:
		for _, item := range value {
			weight += weigh(item)
		}
	case map[string]any:
		for key, item := range value {
			weight += len(key)/bytesPerStep + weigh(item)
		}
	}
	return weight
}

// Check returns "" if a value of ParseJSON fits the schema. Otherwise it returns the place in the value and what is wrong
// there, for the first few places. A metered schema refuses a value that costs more than DefaultFuel.
func (s *Schema) Check(value any) string {
	fuel := uint64(math.MaxUint64)
	if s.Metered() {
		fuel = DefaultFuel
	}
	why, _ := s.check(value, fuel)
	return why
}

// check is Check with a limit, and also returns the cost.
func (s *Schema) check(value any, fuel uint64) (why string, cost uint64) {
	fits := false
	if s.Metered() {
		fits, cost = s.fits(s.compiled, value, fuel)
	} else {
		cost = s.Cost(value)
	}
	switch {
	case cost > fuel:
		return tooCostly(fuel), cost
	case s.Metered():
	case cost > detailedCost:
		fits = s.negation.Validate(value) != nil
	default:
		return reason(s.validate(value)), cost
	}
	if fits {
		return "", cost
	}
	_, err := s.explain(value)
	return cmp.Or(reason(err), "does not fit the schema, and is too large to say where"), cost
}

// validate returns the errors of a value under a schema that is not metered. Once a subschema fails, the library also
// reports all its valid keys as unevaluated. An evaluation does not, so its errors replace those of the library.
func (s *Schema) validate(value any) error {
	err := s.compiled.Validate(value)
	if err == nil || !s.hasUnevaluated {
		return err
	}
	_, explained := s.explain(value)
	return cmp.Or(explained, err)
}

// cheapest returns the schema, or a metered copy if the bound for a value takes much of the fuel and the copy costs less.
func (s *Schema) cheapest(value any, fuel uint64) *Schema {
	if s.Metered() {
		return s
	}
	bound := s.Cost(value)
	if bound <= fuel/10 {
		return s
	}
	g, _ := (*s.graph)()
	if g == nil { // see explain
		return s
	}
	_, cost := g.evaluate(s.compiled, value, min(bound, fuel), false)
	if cost >= bound {
		return s
	}
	return &Schema{compiled: s.compiled, graph: s.graph}
}

// fits reports whether a value fits a subschema, at a cost within the fuel.
func (s *Schema) fits(sub subschema, value any, fuel uint64) (fits bool, cost uint64) {
	if !s.Metered() {
		cost = s.Cost(value)
		return cost <= fuel && sub.Validate(value) == nil, cost
	}
	g, _ := (*s.graph)() // prepare has seen the error
	r, cost := g.evaluate(sub, value, fuel, false)
	return cost <= fuel && !r.failed, cost
}

// explain returns the errors that an evaluation finds in a value. It returns none if they cost more than detailedCost.
func (s *Schema) explain(value any) (cost uint64, err error) {
	g, _ := (*s.graph)()
	if g == nil { // only the library can follow the dynamic references of this schema
		return 0, nil
	}
	r, cost := g.evaluate(s.compiled, value, detailedCost, true)
	if cost > detailedCost || !r.failed {
		return cost, nil
	}
	return cost, r.fault
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// tooCostly is the reason for a write whose cost exceeds the fuel.
func tooCostly(fuel uint64) string {
	return fmt.Sprintf("checking the write would take more than %d fuel: write less at once, or raise the rule's fuel", fuel)
}
