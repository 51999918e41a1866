package validator

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/rules"
)

func addExcludeFlag(flags *pflag.FlagSet, patterns *[]string) {
	flags.StringArrayVar(patterns, "exclude", nil, "do not check paths that match `GLOB`, such as '/config/locks/**'; can be repeated")
}

// addExclusions makes the edits of an upgrade add patterns to those that the current rule excludes.
func addExclusions(e rules.Edits, current []byte, patterns []string) (err error) {
	var r rules.Named
	if err := json.Unmarshal(current, &r); err != nil || len(patterns) == 0 {
		return err
	}
	for _, pattern := range patterns {
		if !slices.Contains(r.Exclude, pattern) {
			r.Exclude = append(r.Exclude, pattern)
		}
	}
	e["exclude"], err = json.Marshal(r.Exclude)
	return err
}

// formatPaths returns the patterns of a rule on one line.
func formatPaths(r rules.Named) string {
	text := strings.Join(r.Paths, " ")
	if len(r.Exclude) > 0 {
		text += " except " + strings.Join(r.Exclude, " ")
	}
	return text
}
