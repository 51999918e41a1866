package native

import (
	"regexp"
	"slices"

	"github.com/grove-coordination/grove/core/internal/native/expression"
	"github.com/grove-coordination/grove/sdk"
)

// parsesData matches an expression that reads the written data as a value, and not only as text or bytes.
var parsesData = regexp.MustCompile(`(^|[^.\w'"/])(new|after\.data)\b`)

// ambiguityListener gets the warnings about data that other YAML readers see differently than the rule.
type ambiguityListener interface {
	WarnOfAmbiguity(op int, description string)
}

// warnOfAmbiguities makes the validator of a rule that parses YAML warn about the ambiguous data that it accepts.
func (v *validator) warnOfAmbiguities(r *Rule) {
	format := r.format()
	parses := r.Schema != nil || parsesData.MatchString(r.CEL) ||
		slices.ContainsFunc(r.Checks, func(c expression.Check) bool { return parsesData.MatchString(c.CEL) })
	if !parses || !format.ReadsYAML() {
		return
	}
	v.then("none", func(write *sdk.Write) (uint64, error) {
		listener, ok := write.Listener.(ambiguityListener)
		for i := 0; ok && i < len(write.Ops); i++ {
			if description := format.Ambiguities(write.Ops[i].Data); description != "" {
				listener.WarnOfAmbiguity(i, description)
			}
		}
		return 0, nil
	})
}
