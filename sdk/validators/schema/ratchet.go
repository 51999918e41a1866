package schema

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
)

// checkChange is Check for a value that replaces another. It spares each fault that the old value has too, if the part with
// the fault has not changed. So it does not spare a field that the change of another one has made wrong.
// Refusal is the result of Check, which stands if the errors cost too much.
func (s *Schema) checkChange(old, value any, refusal string, fuel uint64) (why string, cost uint64) {
	var errs [2]error
	for i, each := range []any{old, value} {
		var spent uint64
		if s.Metered() {
			spent, errs[i] = s.explain(each)
		} else {
			spent = s.Cost(each)
			if spent <= detailedCost && cost+spent <= fuel {
				errs[i] = s.validate(each)
			}
		}
		cost += spent
	}
	if errs[0] == nil || errs[1] == nil {
		return refusal, cost
	}
	before := map[string]bool{}
	for _, f := range faults(errs[0], map[error]bool{}) {
		before[f.key(f.InstanceLocation)] = true
	}
	root, left := &pair{old: old, value: value}, new(jsonschema.ValidationError)
	for _, f := range faults(errs[1], map[error]bool{}) {
		if !root.spares(f, before) {
			left.Causes = append(left.Causes, f.ValidationError)
		}
	}
	if len(left.Causes) == 0 {
		return "", cost
	}
	return reason(left), cost
}

// fault is an error that makes a value invalid whatever the other errors are.
type fault struct {
	*jsonschema.ValidationError
	field string // the error is about this field of an object, and not about all of it
	named bool   // field is set; it can be ""
	whole bool   // the fault is about the value of the field, and not about its name
}

// key identifies a fault, if it were at a place.
func (f fault) key(place []string) string {
	needed := ""
	switch k := f.ErrorKind.(type) {
	case *kind.Dependency:
		needed = k.Prop
	case *kind.DependentRequired:
		needed = k.Prop
	}
	return fmt.Sprintf("%s %T %q %q %q", f.SchemaURL, f.ErrorKind, f.field, needed, place)
}

// faults splits the error of a validation. Those of anyOf, oneOf and contains stay whole, because their causes are
// alternatives. It skips the errors that it has seen, because those of an evaluation share their causes.
func faults(err error, seen map[error]bool) (all []fault) {
	e, ok := errors.AsType[*jsonschema.ValidationError](err)
	if !ok || seen[e] {
		return nil
	}
	seen[e] = true
	each := func(names []string, whole bool, about func(name []string) jsonschema.ErrorKind) {
		for _, name := range names {
			single := *e
			single.ErrorKind = about([]string{name})
			all = append(all, fault{&single, name, true, whole})
		}
	}
	switch k := e.ErrorKind.(type) {
	case *kind.Schema, *kind.Group, *kind.Reference, *kind.AllOf:
		for _, cause := range e.Causes {
			all = append(all, faults(cause, seen)...)
		}
	case *kind.Required:
		each(k.Missing, false, func(name []string) jsonschema.ErrorKind { return &kind.Required{Missing: name} })
	case *kind.Dependency:
		each(k.Missing, false, func(name []string) jsonschema.ErrorKind { return &kind.Dependency{Prop: k.Prop, Missing: name} })
	case *kind.DependentRequired:
		each(k.Missing, false, func(name []string) jsonschema.ErrorKind { return &kind.DependentRequired{Prop: k.Prop, Missing: name} })
	case *kind.AdditionalProperties:
		each(k.Properties, true, func(name []string) jsonschema.ErrorKind { return &kind.AdditionalProperties{Properties: name} })
	case *kind.PropertyNames:
		each([]string{k.Property}, false, func([]string) jsonschema.ErrorKind { return k })
	default:
		all = append(all, fault{ValidationError: e})
	}
	return all
}

// propertyNames checks the keyword of that name. The library overwrites the place of its own error with later work.
type propertyNames struct{ names subschema }

// Validate implements jsonschema.SchemaExt.
func (p propertyNames) Validate(ctx *jsonschema.ValidatorContext, value any) {
	object, _ := value.(map[string]any)
	for name := range object {
		if p.names.Validate(name) != nil {
			ctx.AddError(&kind.PropertyNames{Property: name})
		}
	}
}

// pair holds a part of a new value, and the part of the old value that it replaces.
type pair struct {
	old, value any
	token      string           // of old in its parent
	parts      map[string]*pair // by their token in value; nil until needed
	same       *bool            // nil until needed
}

// spares reports whether a fault of the new value is among those before, in a part that has not changed.
func (p *pair) spares(f fault, before map[string]bool) bool {
	var place []string
	for _, token := range f.InstanceLocation {
		if p = p.part(token); p == nil {
			return false
		}
		place = append(place, p.token)
	}
	switch {
	case !before[f.key(place)]:
		return false
	case !f.named:
		return p.unchanged()
	}
	return !f.whole || p.part(f.field).unchanged()
}

func (p *pair) unchanged() bool {
	if p.same == nil {
		p.same = new(bytes.Equal(appendKey(nil, p.old), appendKey(nil, p.value)))
	}
	return *p.same
}

// part returns the pair of a field or an item, or nil if the old value has none for it.
func (p *pair) part(token string) *pair {
	if p.parts != nil {
		return p.parts[token]
	}
	p.parts = map[string]*pair{}
	switch value := p.value.(type) {
	case map[string]any:
		old, _ := p.old.(map[string]any)
		for name, field := range value {
			if was, ok := old[name]; ok {
				p.parts[name] = &pair{old: was, value: field, token: name}
			}
		}
	case []any:
		old, _ := p.old.([]any)
		p.pairItems(old, value)
	}
	return p.parts[token]
}

// pairItems gives each item an equal old one, or else the old one at its index. No old item is given twice.
func (p *pair) pairItems(old, items []any) {
	free, taken := map[string][]int{}, make([]bool, len(old))
	for i, item := range slices.Backward(old) {
		key := string(appendKey(nil, item))
		free[key] = append(free[key], i)
	}
	join := func(i, was int) {
		p.parts[strconv.Itoa(i)], taken[was] = &pair{old: old[was], value: items[i], token: strconv.Itoa(was)}, true
	}
	for i, item := range items {
		key := string(appendKey(nil, item))
		if last := len(free[key]) - 1; last >= 0 {
			join(i, free[key][last])
			free[key] = free[key][:last]
		}
	}
	for i := range min(len(items), len(old)) {
		if !taken[i] && p.parts[strconv.Itoa(i)] == nil {
			join(i, i)
		}
	}
}
