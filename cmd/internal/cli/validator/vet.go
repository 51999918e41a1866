package validator

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// maxNamed limits the weaknesses that one error names.
const maxNamed = 3

// errWeak begins the error of vet.
var errWeak = errors.New("the rule checks less than it seems to")

// vet gives a rule the key strict if that makes it check more. It refuses a rule that still checks less than it seems to,
// or with allowWeak returns these weaknesses.
func vet(r *admit.Rule, allowWeak bool) (warnings []string, err error) {
	always, unlessStrict := r.Weaknesses()
	if r.Strict = len(unlessStrict) > 0; allowWeak || len(always) == 0 {
		return append(always, untyped(r.Schema)...), nil
	}
	if more := len(always) - maxNamed; more > 0 {
		always = append(always[:maxNamed], fmt.Sprintf("and %d more", more))
	}
	return nil, fmt.Errorf("%w: %s", errWeak, strings.Join(always, "; "))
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

// Vet prepares a new rule as 'grove validator install' does, and refuses one that checks less than it seems to.
func Vet(r *admit.Rule) error {
	_, err := vet(r, false)
	return err
}

// vetting vets the rule that one command writes.
type vetting struct {
	allowWeak bool
	strict    bool       // the user has asked for the key strict
	lenient   bool       // the cluster does not know the key strict
	rule      admit.Rule // the last one that was vetted
	warnings  []string
}

func (v *vetting) addFlag(flags *pflag.FlagSet) {
	flags.BoolVar(&v.allowWeak, "allow-weak", false, "accept a rule that checks less than it seems to, and print its weaknesses")
}

// check vets a rule, and remembers its weaknesses.
func (v *vetting) check(r *admit.Rule) (err error) {
	if v.warnings, err = vet(r, v.allowWeak); v.lenient && r.Strict {
		_, unlessStrict := r.Weaknesses()
		for _, weakness := range unlessStrict {
			v.warnings = append(v.warnings, weakness+", because the cluster is below feature level 4")
		}
		r.Strict = false
	}
	v.rule = *r
	return err
}

// edit returns the change of a rule that applies some edits and vets the result.
func (v *vetting) edit(wanted edits) func(succession, []byte) ([]byte, error) {
	return func(s succession, current []byte) ([]byte, error) {
		next, err := wanted.apply(current)
		if err != nil {
			return nil, err
		}
		var r admit.Rule
		if err := json.Unmarshal(next, &r); err != nil {
			return nil, err
		}
		if err := v.check(&r); err != nil {
			return nil, err
		}
		if was := new(rule); json.Unmarshal(current, was) == nil {
			v.warnings = append(v.warnings, surprises(*was, rule{Rule: r})...)
		}
		if next, err = (edits{"strict": trueOrNil(r.Strict)}).apply(next); err != nil {
			return nil, err
		}
		return s.replace(current, next)
	}
}

// surprises returns warnings about the parts that a change takes from a rule, and about settings that it leaves behind.
func surprises(was, is rule) (warnings []string) {
	had, has := len(was.allChecks()), len(is.allChecks())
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

// run calls write, which vets a rule and stores it, and prints the warnings. If the cluster does not know the key strict, it
// tries again without it: for a finished validator, which has no other way to run there, and with --allow-weak.
func (v *vetting) run(out *cli.Output, write func() error) error {
	err := write()
	refusal, refused := errors.AsType[*sdk.Refusal](err)
	tooEarly := refused && (needsLevel(err) && strings.Contains(refusal.Reason, "the key strict") || strings.Contains(refusal.Reason, `unknown field "strict"`))
	switch {
	case tooEarly && v.strict:
		return err
	case tooEarly && (v.allowWeak || v.rule.Builtin != ""):
		v.lenient = true
		err = write()
	case tooEarly && !needsLevel(err):
		return weakError{errors.New("the server runs an earlier release, which ignores parts of this schema: upgrade all members")}
	case tooEarly || errors.Is(err, errWeak):
		return weakError{err}
	}
	if err == nil {
		for _, warning := range v.warnings {
			fmt.Fprintln(out.Stderr, "warning:", warning)
		}
	}
	return err
}

// weakError adds the way out to the refusal of a weak rule. It hides a refusal of the server, which is complete.
type weakError struct{ cause error }

// Error implements error.
func (e weakError) Error() string {
	return withoutPath(e.cause).Error() + "; --allow-weak installs it with its weaknesses"
}

// once is the value of a flag that refuses a second value, which would replace the first.
type once struct {
	pflag.Value
	flag *pflag.Flag
}

// Set implements pflag.Value.
func (o once) Set(text string) error {
	switch {
	case o.flag.Changed && o.flag.Name == "schema":
		return errors.New("a rule has one schema: install a rule for each, or join them with allOf and $ref")
	case o.flag.Changed:
		return errors.New("the flag is given twice, and takes only one value")
	}
	return o.Value.Set(text)
}

// refuseRepeats makes the subcommands of a command refuse a repeated flag that takes one value.
func refuseRepeats(parent *cobra.Command) *cobra.Command {
	for _, cmd := range parent.Commands() {
		cmd.Flags().VisitAll(func(flag *pflag.Flag) {
			if slices.Contains([]string{"string", "int", "uint64"}, flag.Value.Type()) && flag.Name != "cel" && flag.Name != "message" {
				flag.Value = once{flag.Value, flag}
			}
		})
	}
	return parent
}
