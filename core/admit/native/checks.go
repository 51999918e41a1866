package native

import (
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/admit/native/expression"
	"github.com/grove-coordination/grove/sdk"
)

// expressions returns the keys of a rule that concern its expressions.
func (r *Rule) expressions() expression.Config {
	return expression.Config{
		Text: r.CEL, Message: r.Message, Checks: r.Checks, Params: r.Params, Ratchet: r.Ratchet, Parse: r.parse, Parses: r.hasFormat, Fuel: r.Fuel,
		Objects: r.Objects,
	}
}

// withExpressions adds to the validator of a schema its x-kubernetes-validations, and then the checks of the rule.
func withExpressions(v *validator, r Rule) (sdk.Validator, error) {
	if r.Strict {
		validations, err := expression.CompileValidations(r.Schema, r.expressions())
		if err != nil {
			return nil, fmt.Errorf("schema: %w", err)
		}
		if validations != nil {
			judgeWith := func(parse parseFunc) judgeFunc { return validations.JudgeWith(r.forSchema(parse)) }
			v.then(validations.Reads(), judgeWith(r.parse))
			v.judgesWith = append(v.judgesWith, judgeWith)
		}
	}
	if len(r.Checks) > 0 {
		checks, err := expression.Compile(r.expressions())
		if err != nil {
			return nil, fmt.Errorf("cel: %w", err)
		}
		v.oldToWarn, v.paramsToWarn = checks.ReadsOnlyToWarn()
		v.oldToWarn = v.oldToWarn && v.reads == "none" // the schema may need them too
		v.then(checks.Reads(), checks.Judge)
		v.judgesWith = append(v.judgesWith, checks.JudgeWith)
	}
	v.compareReaders(&r)
	return v, nil
}

// then makes a validator ask another judge about the writes that it accepts.
func (v *validator) then(reads string, next func(*sdk.Write) (uint64, error)) {
	if order := []string{"none", "old", "tree"}; slices.Index(order, reads) > slices.Index(order, v.reads) {
		v.reads = reads
	}
	first := v.judge
	v.judge = func(write *sdk.Write) (uint64, error) {
		fuel, err := first(write)
		if err != nil || write.Filling {
			return fuel, err
		}
		more, err := next(write)
		return fuel + more, err
	}
}
