// Package schema checks documents against a JSON Schema, of draft 4 to 2020-12, with formats. A schema never fetches
// anything, the time for a document is linear in its size, and the same document always gets the same reason.
package schema

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
	"golang.org/x/text/language"
	"golang.org/x/text/message"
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
	negation *jsonschema.Schema // the library collects no errors below "not"
	width    int                // the most steps that one value of a document can take
}

// noLoader refuses to load another schema.
type noLoader struct{}

// Load implements jsonschema.URLLoader.
func (noLoader) Load(string) (any, error) {
	return nil, errors.New("a schema can only refer to itself")
}

// Compile compiles a schema in JSON. Without the keyword $schema it is of draft 2020-12. The error is one line that names
// the place of the mistake.
func Compile(text []byte) (*Schema, error) { return prepare(text, false) }

// CompileStrict is Compile for a schema that also checks the keywords and formats of OpenAPI and Kubernetes, such as
// nullable, int32 and x-kubernetes-list-type. It leaves x-kubernetes-validations to the caller.
func CompileStrict(text []byte) (*Schema, error) { return prepare(text, true) }

func prepare(text []byte, strict bool) (*Schema, error) {
	s, document, reached, err := compile(text)
	for each := range reached {
		if strict {
			_, value := sourceOf(each, document)
			source, _ := value.(map[string]any)
			tighten(each, source)
		}
		replaceComparisons(each)
	}
	return s, err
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
	if s.width, reached, err = measureWidth(s.compiled, document); err != nil {
		return nil, nil, nil, err
	}
	return s, document, reached, nil
}

func compileError(err error) error {
	if invalid, ok := errors.AsType[*jsonschema.SchemaValidationError](err); ok {
		return errors.New("not a valid schema: " + reason(invalid.Err))
	}
	return errors.New(oneLine(strings.NewReplacer(schemaURL, "", baseURL, "").Replace(err.Error())))
}

// Cost returns an upper bound of the steps that Check takes for a value of ParseJSON.
func (s *Schema) Cost(value any) uint64 { return uint64(s.width) * uint64(weigh(value)) }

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
// there.
func (s *Schema) Check(value any) string {
	if s.Cost(value) > detailedCost {
		if s.negation.Validate(value) == nil {
			return "does not fit the schema, and is too large to say where"
		}
		return ""
	}
	if err := s.compiled.Validate(value); err != nil {
		return reason(err)
	}
	return ""
}

var (
	english       = message.NewPrinter(language.English)
	pointerEscape = strings.NewReplacer("~", "~0", "/", "~1")
)

// maxFaults is the number of errors that a reason names.
const maxFaults = 3

// reason describes the errors at the deepest place. It sorts them, because the library reports them in the order of a map.
func reason(err error) string {
	fault, ok := errors.AsType[*jsonschema.ValidationError](err)
	if !ok {
		return oneLine(err.Error())
	}
	deepest := deepestFaults(fault, nil)
	texts := make([]string, len(deepest))
	for i, each := range deepest {
		if extra, ok := each.ErrorKind.(*kind.AdditionalProperties); ok {
			slices.Sort(extra.Properties)
		}
		texts[i] = oneLine(each.ErrorKind.LocalizedString(english))
	}
	place := ""
	for _, token := range deepest[0].InstanceLocation {
		place += "/" + pointerEscape.Replace(token)
	}
	slices.Sort(texts)
	texts = slices.Compact(texts)
	return cmp.Or(place, "/") + " " + strings.Join(texts[:min(len(texts), maxFaults)], "; ")
}

// deepestFaults merges the causes of a fault into best, which holds the faults at the first of the deepest places.
func deepestFaults(fault *jsonschema.ValidationError, best []*jsonschema.ValidationError) []*jsonschema.ValidationError {
	if _, names := fault.ErrorKind.(*kind.PropertyNames); names {
		fault.InstanceLocation = nil // the library shares that slice with its later work
	} else if len(fault.Causes) > 0 {
		for _, cause := range fault.Causes {
			best = deepestFaults(cause, best)
		}
		return best
	}
	order := -1
	if len(best) > 0 {
		here, there := fault.InstanceLocation, best[0].InstanceLocation
		order = cmp.Or(cmp.Compare(len(there), len(here)), slices.CompareFunc(here, there, compareTokens))
	}
	switch {
	case order < 0:
		return append(best[:0], fault)
	case order == 0:
		return append(best, fault)
	}
	return best
}

// compareTokens puts the indexes of a list in their order.
func compareTokens(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// tooCostly is the reason for a write whose cost exceeds the fuel.
func tooCostly(fuel uint64) string {
	return fmt.Sprintf("checking the write would take more than %d fuel: write less at once, or raise the rule's fuel", fuel)
}
