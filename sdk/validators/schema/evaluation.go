package schema

import (
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
)

const (
	visitPrice  = 2      // of applying a subschema to a value
	memoryPrice = 16     // of a part, a result or an error that stays in memory
	maxNesting  = 10_000 // of subschemas that apply each other; it limits the stack
)

// evaluation checks one value, and counts its steps. The library can neither count nor stop, and it repeats its work for
// each branch that leads to the same definition, which doubles the time with each level of a value. So an evaluation applies
// the subschemas itself, in a fixed order, and remembers the results of references. The library checks the other keywords.
type evaluation struct {
	graph      graph
	fuel, cost uint64 // once the cost exceeds the fuel, the results mean nothing
	nesting    int
	known      map[question]result
}

// question asks whether a part of the value fits a subschema.
type question struct {
	schema  subschema
	part    *part
	explain bool // collect all errors, and do not stop at the first
	track   bool // collect the children that are evaluated
}

// result answers a question.
type result struct {
	failed    bool
	fault     *jsonschema.ValidationError // with explain; several results can share a cause
	evaluated []bool                      // with track, for each child
}

// part is a value inside the document.
type part struct {
	value    any
	token    string // in its parent
	parent   *part
	children []part // nil until needed; those of an object are sorted
}

func (p *part) place() (tokens []string) {
	for ; p.parent != nil; p = p.parent {
		tokens = append(tokens, p.token)
	}
	slices.Reverse(tokens)
	return tokens
}

// evaluate checks a value against a subschema. The result counts only if the cost does not exceed the fuel.
func (g graph) evaluate(s subschema, value any, fuel uint64, explain bool) (r result, cost uint64) {
	e := &evaluation{graph: g, fuel: fuel, known: map[question]result{}}
	r = e.answer(question{schema: s, part: &part{value: value}, explain: explain})
	return r, e.cost
}

// spend reports whether the fuel covers some more steps.
func (e *evaluation) spend(steps int) bool {
	e.cost += uint64(steps)
	return e.cost <= e.fuel
}

// spendOnMatch is spend for a regular expression of a size.
func (e *evaluation) spendOnMatch(size int, text string) bool {
	e.cost += matchPrice(size, text)
	return e.cost <= e.fuel
}

// childrenOf returns the items of a list, or the properties of an object.
func (e *evaluation) childrenOf(p *part) []part {
	list, _ := p.value.([]any)
	object, _ := p.value.(map[string]any)
	count := len(list) + len(object)
	if count == len(p.children) || !e.spend(count*memoryPrice) {
		return p.children
	}
	p.children = make([]part, 0, count)
	for i, item := range list {
		p.children = append(p.children, part{value: item, token: strconv.Itoa(i), parent: p})
	}
	for _, name := range slices.Sorted(maps.Keys(object)) {
		p.children = append(p.children, part{value: object[name], token: name, parent: p})
	}
	return p.children
}

// recall answers a question, and keeps the result if that is cheaper than finding it again.
func (e *evaluation) recall(q question) result {
	r, known := e.known[q]
	if known {
		return r
	}
	before := e.cost
	r = e.answer(q)
	if e.cost-before > 2*memoryPrice && e.spend(memoryPrice) {
		e.known[q] = r
	}
	return r
}

func (e *evaluation) answer(q question) result {
	v := visit{evaluation: e, question: q, vertex: e.graph[q.schema]}
	if e.nesting == maxNesting {
		e.cost = max(e.cost, e.fuel+1)
	}
	e.nesting++
	if v.assert() {
		v.apply()
	}
	e.nesting--
	r := result{failed: v.failed, evaluated: v.evaluated}
	if len(v.faults) == 1 {
		r.fault = v.faults[0]
	} else if len(v.faults) > 1 {
		r.fault = &jsonschema.ValidationError{ErrorKind: &kind.Group{}, Causes: v.faults}
	}
	return r
}

// visit answers one question.
type visit struct {
	*evaluation
	question
	*vertex
	failed    bool
	faults    []*jsonschema.ValidationError
	evaluated []bool
}

// open reports whether more keywords can change the result.
func (v *visit) open() bool { return v.cost <= v.fuel && (v.explain || !v.failed) }

func (v *visit) fail(what jsonschema.ErrorKind, causes ...*jsonschema.ValidationError) {
	v.failed = true
	if v.explain {
		place := v.part.place()
		v.spend(memoryPrice + len(place))
		v.faults = append(v.faults, &jsonschema.ValidationError{SchemaURL: v.schema.Location, InstanceLocation: place, ErrorKind: what, Causes: causes})
	}
}

// assert checks the keywords without a subschema. It reports whether the others are worth checking.
func (v *visit) assert() bool {
	if !v.spend(v.price) {
		return false
	}
	switch value := v.part.value.(type) {
	case string:
		v.spendOnMatch(v.pattern, value)
	case []any:
		v.spend(len(value))
	case map[string]any:
		v.spend(len(value))
		for name := range value {
			v.spend(len(name) / bytesPerStep)
		}
	}
	if v.compares {
		v.spend(weigh(v.part.value))
	}
	if !v.open() {
		return false
	}
	invalid, failed := errors.AsType[*jsonschema.ValidationError](v.assertions.Validate(v.part.value))
	if !failed {
		return true
	}
	v.failed = true
	for _, cause := range invalid.Causes {
		v.fail(cause.ErrorKind)
		if _, otherType := cause.ErrorKind.(*kind.Type); otherType {
			return false
		}
	}
	return v.open()
}

// apply checks the keywords with subschemas.
func (v *visit) apply() {
	var unevaluated subschema
	_, isObject := v.part.value.(map[string]any)
	_, isList := v.part.value.([]any)
	if isObject {
		unevaluated = v.schema.UnevaluatedProperties
	} else if isList {
		unevaluated = v.schema.UnevaluatedItems
	}
	v.track = v.track || unevaluated != nil
	if v.track {
		v.evaluated = make([]bool, len(v.childrenOf(v.part)))
	}
	for _, target := range v.refs {
		v.require(v.recall(question{target, v.part, v.explain, v.track}))
	}
	switch {
	case onlyRefers(v.schema) || !v.open():
		return
	case isObject:
		v.applyToProperties()
	case isList:
		v.applyToItems()
		v.applyContains()
	}
	v.applyConditions()
	v.applyAlternatives(v.schema.AnyOf, false)
	v.applyAlternatives(v.schema.OneOf, true)
	for i, done := range v.evaluated {
		if !done {
			v.requireOfChild(unevaluated, i)
		}
	}
}

// try applies another subschema to the same part.
func (v *visit) try(s subschema, explain bool) result {
	return v.answer(question{s, v.part, explain, v.track})
}

// require adds the result of a subschema that the part must fit.
func (v *visit) require(r result) {
	v.failed = v.failed || r.failed
	if r.fault != nil {
		v.faults = append(v.faults, r.fault)
	}
	v.markAll(r)
}

// markAll records the children that a subschema has evaluated.
func (v *visit) markAll(r result) {
	for i := range min(len(r.evaluated), len(v.evaluated)) {
		v.evaluated[i] = v.evaluated[i] || r.evaluated[i]
	}
}

// requireOfChild applies a subschema, unless it is nil, to a child.
func (v *visit) requireOfChild(s subschema, i int) {
	if s != nil && v.open() {
		r := v.answer(question{schema: s, part: &v.part.children[i], explain: v.explain})
		v.require(result{failed: r.failed, fault: r.fault})
		v.mark(i)
	}
}

// mark records that a child is evaluated.
func (v *visit) mark(i int) {
	if v.track {
		v.evaluated[i] = true
	}
}

func (v *visit) applyToProperties() {
	s, children := v.schema, v.childrenOf(v.part)
	var forbidden []string
	for i := 0; i < len(children) && v.open(); i++ {
		name := children[i].token
		named := s.Properties[name] != nil
		v.requireOfChild(s.Properties[name], i)
		for _, p := range v.patterns {
			if v.spendOnMatch(p.size, name) && p.pattern.MatchString(name) {
				named = true
				v.requireOfChild(p.schema, i)
			}
		}
		if !named && s.AdditionalProperties != nil {
			v.mark(i)
			v.requireOfChild(asSchema(s.AdditionalProperties), i)
			if s.AdditionalProperties == false {
				forbidden = append(forbidden, name)
			}
		}
		if v.names != nil && v.answer(question{schema: v.names, part: &part{value: name}}).failed {
			v.fail(&kind.PropertyNames{Property: name})
		}
	}
	if len(forbidden) > 0 {
		v.fail(&kind.AdditionalProperties{Properties: forbidden})
	}
	object, _ := v.part.value.(map[string]any)
	for _, d := range v.dependents {
		if _, has := object[d.name]; has && v.open() {
			v.require(v.try(d.schema, v.explain))
		}
	}
}

func (v *visit) applyToItems() {
	first, rest := itemSchemas(v.schema)
	_, isTuple := v.schema.Items.([]subschema)
	count := len(v.childrenOf(v.part))
	for i := 0; i < count && v.open(); i++ {
		switch {
		case i < len(first):
			v.requireOfChild(first[i], i)
		case isTuple && v.schema.AdditionalItems == false:
			v.fail(&kind.AdditionalItems{Count: count - i})
			return
		case isTuple && v.schema.AdditionalItems == true:
			v.mark(i)
		default:
			v.requireOfChild(rest, i)
		}
	}
}

func (v *visit) applyContains() {
	s := v.schema
	if s.Contains == nil {
		return
	}
	var matched []int
	children := v.childrenOf(v.part)
	for i := 0; i < len(children) && v.open(); i++ {
		if !v.answer(question{schema: s.Contains, part: &children[i]}).failed {
			matched = append(matched, i)
			if s.DraftVersion >= 2020 {
				v.mark(i)
			}
		}
	}
	switch {
	case s.MinContains == nil && len(matched) == 0:
		v.fail(&kind.Contains{})
	case s.MinContains != nil && len(matched) < *s.MinContains:
		v.fail(&kind.MinContains{Got: matched, Want: *s.MinContains})
	case s.MaxContains != nil && len(matched) > *s.MaxContains:
		v.fail(&kind.MaxContains{Got: matched, Want: *s.MaxContains})
	}
}

// applyConditions checks not, allOf, if, then and else.
func (v *visit) applyConditions() {
	s := v.schema
	if s.Not != nil && v.open() && !v.try(s.Not, false).failed {
		v.fail(&kind.Not{})
	}
	for i := 0; i < len(s.AllOf) && v.open(); i++ {
		v.require(v.try(s.AllOf[i], v.explain))
	}
	if s.If == nil || !v.open() {
		return
	}
	condition, branch := v.try(s.If, false), s.Else
	if !condition.failed {
		v.require(condition)
		branch = s.Then
	}
	if branch != nil {
		v.require(v.try(branch, v.explain))
	}
}

// applyAlternatives checks anyOf, or with onlyOne oneOf. It collects the errors of the branches only if none fits.
func (v *visit) applyAlternatives(branches []subschema, onlyOne bool) {
	matched := -1
	for i := 0; i < len(branches) && v.open() && (matched < 0 || onlyOne || v.track); i++ {
		switch r := v.try(branches[i], false); {
		case r.failed:
		case onlyOne && matched >= 0:
			v.fail(&kind.OneOf{Subschemas: []int{matched, i}})
			v.markAll(r)
			return
		default:
			matched = i
			v.require(r)
		}
	}
	if matched >= 0 || len(branches) == 0 {
		return
	}
	var causes []*jsonschema.ValidationError
	for i := 0; i < len(branches) && v.explain && v.open(); i++ {
		r := v.try(branches[i], true)
		causes = append(causes, r.fault)
		v.markAll(r) // the part fails anyway, and the keys that a branch knows are not to blame
	}
	if onlyOne {
		v.fail(&kind.OneOf{}, causes...)
	} else {
		v.fail(&kind.AnyOf{}, causes...)
	}
}
