package rehearse

import (
	"strings"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// TakeAmbiguities removes the warnings about ambiguous YAML from a verdict, and returns them.
func TakeAmbiguities(verdict *admit.Verdict) (taken []sdk.Warning) {
	var own []sdk.Warning
	for _, warning := range verdict.Warnings {
		if strings.HasPrefix(warning.Reason, admit.AmbiguousYAML) {
			taken = append(taken, warning)
		} else {
			own = append(own, warning)
		}
	}
	verdict.Warnings = own
	return taken
}
