package rules

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/admit"
)

// maxNamed limits the weaknesses that one error names.
const maxNamed = 3

// doubts returns the ways in which a new rule checks less than it seems to.
func doubts(r *admit.Rule) []string {
	always, _ := r.Weaknesses()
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

// RefuseWeak returns an error if a rule checks less than it seems to.
func RefuseWeak(r *admit.Rule) error {
	always, _ := r.Weaknesses()
	if r.Format == "" && r.ParsesData() {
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
	Edition   int      // from a hidden flag or key; 0: that of every new rule
	Warnings  []string // about the last rule that was vetted

	Replaces *admit.Rule // the installed rule of the same name; nil: none. Edit sets it
	Renews   bool        // the user asks only for the meaning of a new rule

	sample   sampler     // nil: there is no server
	override string      // the user's name for AllowWeak; "": the rule is only tried, and may be weak
	last     *admit.Rule // the last rule that was vetted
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
	if err := keepReads(r, v.Replaces, v.sample); err != nil {
		return err
	}
	if format != "" {
		v.Warnings = append(v.Warnings, "the rule gets the format "+format+", which its existing nodes have")
	}
	if v.override == "" || v.AllowWeak {
		return nil
	}
	if err := RefuseWeak(r); err != nil {
		return fmt.Errorf("%w; %s accepts it", err, v.override)
	}
	return nil
}

// Check gives a rule the meaning of every new rule, and remembers its weaknesses.
func (v *Vetting) Check(r *admit.Rule) {
	Renew(r)
	setEdition(r, cmp.Or(v.Edition, r.Edition))
	v.Warnings, v.last = nil, r
	if !v.AllowWeak {
		v.Warnings = doubts(r)
	}
}

// Edit returns the change of a rule that applies some edits and vets the result. Without edits, it only renews the rule.
func (v *Vetting) Edit(wanted Edits) Change {
	return func(current []byte) ([]byte, error) {
		next, err := wanted.Apply(current)
		if err != nil {
			return nil, err
		}
		var r admit.Rule
		if err := json.Unmarshal(next, &r); err != nil {
			return nil, err
		}
		v.Replaces, _ = admit.ParseRule("", current) // nil for a broken rule
		if err := v.Accept(&r); err != nil {
			return nil, err
		}
		if v.Renews {
			if err := v.endReads(&r); err != nil {
				return nil, err
			}
		}
		if was := new(Named); json.Unmarshal(current, was) == nil {
			v.Warnings = append(v.Warnings, surprises(*was, Named{Rule: r})...)
			switch keepsCode := r.Module != "" && wanted["module"] == nil && v.Edition == 0; {
			case keepsCode && len(wanted) > 0 && !v.Renews:
				r.Edition = was.Edition // the stored code may rely on the parents of etcd's keys
			case keepsCode && was.Edition != r.Edition && v.override != "" && !v.AllowWeak:
				return nil, fmt.Errorf("the stored module would no longer see the parents of etcd keys: pass a new build of the module, "+
					"or %s if the module does not check parents", v.override)
			}
		}
		vetted := hiddenKeysOf(&r)
		vetted["format"] = Quote(r.Format)
		if next, err = vetted.Apply(next); err != nil {
			return nil, err
		}
		return replace(current, next)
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
