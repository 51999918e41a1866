package rules

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/admit"
)

// maxNamed limits the weaknesses that one error names.
const maxNamed = 3

// ErrWeak begins the error of [Vet].
var ErrWeak = errors.New("the rule checks less than it seems to")

// Vet gives a rule the key strict if that makes it check more. It refuses a rule that still checks less than it seems to,
// or with allowWeak returns these weaknesses.
func Vet(r *admit.Rule, allowWeak bool) (warnings []string, err error) {
	always, unlessStrict := r.Weaknesses()
	r.Strict = len(unlessStrict) > 0
	if allowWeak || len(always) == 0 {
		return append(always, untyped(r.Schema)...), nil
	}
	if more := len(always) - maxNamed; more > 0 {
		always = append(always[:maxNamed], fmt.Sprintf("and %d more", more))
	}
	return nil, fmt.Errorf("%w: %s", ErrWeak, strings.Join(always, "; "))
}

// untyped returns a warning for a schema that describes an object and accepts every other value. It is no refusal, because
// JSON Schema means it so, and very many schemas are written so.
func untyped(schema json.RawMessage) []string {
	var keywords map[string]json.RawMessage
	_ = json.Unmarshal(schema, &keywords) // a schema that is no object has none
	has := func(names ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return keywords[name] != nil })
	}
	if !has("required", "properties") || has("type", "$ref", "allOf", "anyOf", "oneOf", "enum", "const") {
		return nil
	}
	return []string{`schema: without "type": "object", all data that is no object passes, such as a line of text`}
}

// Vetting vets the rule that one command or request writes.
type Vetting struct {
	AllowWeak bool
	Lenient   bool       // the cluster does not know the key strict
	Rule      admit.Rule // the last one that was vetted
	Warnings  []string   // about that rule
}

// Check vets a rule, and remembers its weaknesses.
func (v *Vetting) Check(r *admit.Rule) (err error) {
	v.Warnings, err = Vet(r, v.AllowWeak)
	if v.Lenient && r.Strict {
		_, unlessStrict := r.Weaknesses()
		for _, weakness := range unlessStrict {
			v.Warnings = append(v.Warnings, weakness+", because the cluster is below feature level 4")
		}
		r.Strict = false
	}
	v.Rule = *r
	return err
}

// Edit returns the change of a rule that applies some edits and vets the result.
func (v *Vetting) Edit(wanted Edits) Change {
	return func(s Succession, current []byte) ([]byte, error) {
		next, err := wanted.Apply(current)
		if err != nil {
			return nil, err
		}
		var r admit.Rule
		if err := json.Unmarshal(next, &r); err != nil {
			return nil, err
		}
		if err := v.Check(&r); err != nil {
			return nil, err
		}
		if was := new(Named); json.Unmarshal(current, was) == nil {
			v.Warnings = append(v.Warnings, surprises(*was, Named{Rule: r})...)
		}
		if next, err = (Edits{"strict": TrueOrNil(r.Strict)}).Apply(next); err != nil {
			return nil, err
		}
		return s.replace(current, next)
	}
}

// surprises returns warnings about the parts that a change takes from a rule, and about settings that it leaves behind.
func surprises(was, is Named) (warnings []string) {
	had, has := len(was.AllChecks()), len(is.AllChecks())
	if was.Kind() != is.Kind() && (was.Kind() != "cel" || has == 0) {
		warnings = append(warnings, fmt.Sprintf("the key %s replaces the rule's %s", is.Kind(), was.Kind()))
	}
	if has < had && (has > 0 || was.Kind() != "cel") {
		warnings = append(warnings, fmt.Sprintf("the rule loses %d of its %d expressions", had-has, had))
	}
	if was.Defaults && !is.Defaults {
		warnings = append(warnings, "the rule no longer fills in defaults")
	}
	if was.Builtin != is.Builtin && is.Settings != nil && bytes.Equal(was.Settings, is.Settings) {
		warnings = append(warnings, "the new validator gets the settings of the old one: --settings '' removes them")
	}
	return warnings
}
