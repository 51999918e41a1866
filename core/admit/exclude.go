package admit

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/sdk"
)

// anyNumber stands for the number of a sequential node. No path has this character, so only a wildcard matches it.
const anyNumber = "\x01"

// exclusions holds the patterns of the key exclude.
type exclusions []sdk.Glob

func parseExclusions(patterns []string) (exclusions, error) {
	if len(patterns) > maxPatterns {
		return nil, fmt.Errorf("exclude: a rule can exclude at most %d patterns", maxPatterns)
	}
	var e exclusions
	for _, text := range patterns {
		glob, err := sdk.ParseGlob(text)
		if err != nil {
			return nil, fmt.Errorf("exclude: %w", err)
		}
		e = append(e, glob)
	}
	return e, nil
}

// hasTarget reports whether the node of an operation is excluded. A sequential node has no number yet, so a pattern must
// match every number.
func (e exclusions) hasTarget(op *sdk.Op) bool {
	if len(e) == 0 {
		return false
	}
	path := op.Path
	if op.Mode.Sequential() {
		path += anyNumber
	}
	return slices.ContainsFunc(e, func(glob sdk.Glob) bool { return glob.Match(path) })
}

// excludesSubtree reports whether one pattern excludes a node and all nodes below it. The rule need not come from ParseRule.
func (r *Rule) excludesSubtree(path string) bool {
	e := r.excluded
	if e == nil {
		e, _ = parseExclusions(r.Exclude) // invalid patterns exclude nothing
	}
	return slices.ContainsFunc(e, func(glob sdk.Glob) bool { return strings.HasSuffix(glob.String(), "/**") && glob.Match(path) })
}

// checkExcludeLevel refuses the key exclude, whatever its value is, while members that do not know the key can run.
func checkExcludeLevel(rule []byte, level feature.Level) error {
	var all map[string]json.RawMessage
	_ = json.Unmarshal(rule, &all) // checkRuleText has read it
	if all["exclude"] == nil || level.Has(feature.RuleExclusions) {
		return nil
	}
	return fmt.Errorf("%s %d for the key exclude, and the cluster has level %d: once all members are upgraded, run 'grove member upgrade'",
		NeedsLevel, feature.RuleExclusions, level)
}
