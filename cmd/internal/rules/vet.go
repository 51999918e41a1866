package rules

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// maxNamed limits the weaknesses that one error names.
const maxNamed = 3

// Vet gives a rule its default edition, and the key strict if that makes it check more. It returns the ways in which
// the rule still checks less than it seems to.
func Vet(r *admit.Rule) (weaknesses []string) {
	always, unlessStrict := r.Weaknesses()
	r.Strict = len(unlessStrict) > 0
	SetEdition(r, 0)
	if r.Format == "" || r.Format == "json" || r.Format == "yaml" { // the other formats fix the type of the data
		always = append(always, untyped(r.Schema)...)
	}
	return append(always, mismatches(r)...)
}

// mismatches returns the warnings about names and types that do not fit a rule's format, followed by their consequence.
func mismatches(r *admit.Rule) []string {
	found := r.Mismatches()
	if len(found) == 0 {
		return nil
	}
	return append(found, "as written, the rule can accept bad data or refuse good data: "+
		"'grove manual validator-reference' says what a rule sees in each format")
}

// RefuseWeak returns an error if a rule checks less than it seems to, even with the key strict.
func RefuseWeak(r *admit.Rule) error {
	always, _ := r.Weaknesses()
	if r.Schema != nil && r.Format == "" {
		always = slices.Insert(always, 0, `it names no format, so a line such as "404: Not Found" passes as an object of YAML: `+
			"add --format json or --format yaml ('format: json' in a rule file or a request)")
	}
	if len(always) == 0 {
		return nil
	}
	if more := len(always) - maxNamed; more > 0 {
		always = append(always[:maxNamed], fmt.Sprintf("and %d more", more))
	}
	return fmt.Errorf("the rule checks less than it seems to: %s", strings.Join(always, "; "))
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
	AllowWeak bool     // the weaknesses give no error and no warnings
	Strict    bool     // the user has asked for the key strict
	Edition   int      // that the user has asked for; 0: the default, if the cluster supports it
	Warnings  []string // about the last rule that was vetted

	sample   func(*admit.Rule) [][]byte // returns values of the rule's nodes; nil: there is no server
	override string                     // the user's name for AllowWeak; "": the rule is only tried, and may be weak

	madeStrict bool   // the last rule has got the key strict, which it lacked
	lenient    string // why the rule must do without that key; "" if it need not
	noEditions bool   // the cluster has refused the key edition

	defaulted *admit.Rule // the last rule, unless its author has named the edition or the rule had it before
	last      *admit.Rule // the last rule that was vetted
}

// WarnOfEdition adds a warning if the default edition changes verdicts of the last rule.
// Call it when the server has the rule.
func (v *Vetting) WarnOfEdition(ctx context.Context, server Requester) {
	if v.defaulted == nil {
		return
	}
	warning := EditionWarning(ctx, server, v.defaulted)
	if warning != "" {
		v.Warnings = append(v.Warnings, warning+". To keep the verdicts of release 0.5.0, give --edition 1 to "+
			"'grove validator install' or 'upgrade'; --edition 2 hides this warning")
	}
}

// Run calls write, which vets a rule and stores it. If the cluster refuses a key that the vetting has added, Run tries again
// without it.
func (v *Vetting) Run(write func() error) error {
	err := v.runStrict(write)
	if v.Edition != 0 || !LacksEditions(err) {
		return err
	}
	v.noEditions = true
	defer func() { v.noEditions = false }()
	return v.runStrict(write)
}

// runStrict calls write again if the cluster does not know the key strict, or cannot enforce all that the key asks for.
func (v *Vetting) runStrict(write func() error) error {
	err := write()
	if v.Strict || !v.madeStrict {
		return err
	}
	switch reason := reasonOf(err); {
	case NeedsLevel(err) && strings.Contains(reason, "the key strict"), strings.Contains(reason, `unknown field "strict"`):
		v.lenient = "the cluster is below feature level 4"
	case strings.Contains(reason, "x-kubernetes-validations") && v.AllowWeak:
		v.lenient = "the rule must do without all keywords of OpenAPI and Kubernetes: " + reason
	default:
		return err
	}
	defer func() { v.lenient = "" }()
	return write()
}

// Invalid is the reason for which a server would refuse a rule.
type Invalid string

// Error implements error.
func (i Invalid) Error() string { return string(i) }

// reasonOf returns why a server has refused a rule, or would. It returns "" for other errors.
func reasonOf(err error) string {
	if refusal, ok := errors.AsType[*sdk.Refusal](err); ok {
		return refusal.Reason
	}
	reason, _ := errors.AsType[Invalid](err)
	return string(reason)
}

// ForWrite prepares the vetting of a rule that a server is to store. Override is the user's name for AllowWeak.
func (v *Vetting) ForWrite(ctx context.Context, server Requester, override string) {
	v.override = override
	v.SampleFrom(ctx, server)
}

// Accept gives a rule without a format that of its nodes, and calls Check. After ForWrite, it refuses a weak rule.
func (v *Vetting) Accept(r *admit.Rule) error {
	var format string
	if v.sample != nil {
		format = r.FormatOfNodes(func() [][]byte { return v.sample(r) })
	}
	r.Format = cmp.Or(r.Format, format)
	v.Check(r)
	if format != "" {
		v.Warnings = append(v.Warnings, "the rule gets the format "+format+", which its existing nodes have")
	}
	if v.override == "" || v.AllowWeak {
		return nil
	}
	if err := RefuseWeak(r); err != nil {
		return Invalid(fmt.Sprintf("%v; %s accepts it", err, v.override))
	}
	return nil
}

// Check vets a rule, and remembers its weaknesses.
func (v *Vetting) Check(r *admit.Rule) {
	v.Warnings = Vet(r)
	v.last = r
	SetEdition(r, v.Edition)
	if v.Edition == 0 {
		v.defaulted = r
	}
	if v.noEditions {
		v.Warnings = append(v.Warnings, LowerEdition(r)...)
	}
	v.madeStrict = r.Strict
	if v.lenient != "" && r.Strict {
		_, unlessStrict := r.Weaknesses()
		for _, weakness := range unlessStrict {
			v.Warnings = append(v.Warnings, weakness+", because "+v.lenient)
		}
		r.Strict = false
	}
	if v.AllowWeak {
		v.Warnings = nil
	}
}

// Edit returns the change of a rule that applies some edits and vets the result.
func (v *Vetting) Edit(wanted Edits) Change {
	return func(s Succession, current []byte) ([]byte, error) {
		next, err := wanted.Apply(current)
		if err == nil {
			next, err = WithoutLevel7Reads.Apply(next)
		}
		if err != nil {
			return nil, err
		}
		var r admit.Rule
		if err := json.Unmarshal(next, &r); err != nil {
			return nil, err
		}
		if err := v.Accept(&r); err != nil {
			return nil, err
		}
		if was := new(Named); json.Unmarshal(current, was) == nil {
			v.Warnings = append(v.Warnings, surprises(*was, Named{Rule: r})...)
			if v.Edition == 0 {
				keepModuleEdition(&r, &was.Rule)
			}
			if r.Edition == was.Edition {
				v.defaulted = nil
			}
			v.madeStrict = v.madeStrict && !was.Strict // a typing error must not switch off what a rule has enforced
		}
		if next, err = (Edits{"format": Quote(r.Format), "strict": TrueOrNil(r.Strict), "edition": editionOrNil(&r)}).Apply(next); err != nil {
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
