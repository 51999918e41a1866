package validator

import (
	"strings"

	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/rules"
)

func addExcludeFlag(flags *pflag.FlagSet, patterns *[]string) {
	flags.StringArrayVar(patterns, "exclude", nil, "do not check paths that match `GLOB`, such as '/config/locks/**'; can be repeated")
}

// formatPaths returns the patterns of a rule on one line.
func formatPaths(r rules.Named) string {
	text := strings.Join(r.Paths, " ")
	if len(r.Exclude) > 0 {
		text += " except " + strings.Join(r.Exclude, " ")
	}
	return text
}
