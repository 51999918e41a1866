package admit

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/native/expression"
	"github.com/grove-coordination/grove/sdk"
)

// NewestEdition is the edition of new rules without a module. A stored rule keeps its edition, and so its verdicts.
//
// Edition 1 is the meaning of release 0.5.0. In edition 2, an expression about fields refuses a value that is no object, and
// a rule sees etcd's keys as etcd's clients do.
const NewestEdition = 2

func (r *Rule) isEdition2() bool { return r.Edition >= 2 }

func (r *Rule) checkEdition() error {
	if r.Edition < 0 || r.Edition > NewestEdition {
		return fmt.Errorf("edition: this release has the editions 1 to %d, and not %d", NewestEdition, r.Edition)
	}
	return nil
}

// checkEditionLevel refuses the key edition, whatever its value is, while members that do not know it can run.
func checkEditionLevel(rule []byte, level feature.Level) error {
	var all map[string]json.RawMessage
	_ = json.Unmarshal(rule, &all) // checkRuleText has read it
	if all["edition"] == nil || level.Has(feature.RuleEditions) {
		return nil
	}
	return fmt.Errorf("%s %d for the key edition, and the cluster has level %d: upgrade all members, then run 'grove member upgrade'",
		NeedsLevel, feature.RuleEditions, level)
}

// Outdated returns what the rule does in edition 1 and not in the newest one, or "". The roots are those of etcd's keys.
func (r *Rule) Outdated(roots ...string) string { return r.outdated(r.admitsNonObjects(), roots) }

func (r *Rule) outdated(nonObjects bool, roots []string) string {
	var ways []string
	if nonObjects {
		ways = append(ways, "reads a value that is no object as one without fields")
	}
	switch {
	case !slices.ContainsFunc(roots, r.meetsKeys):
	case r.judgesOnlyData():
		ways = append(ways, "accepts a new key of etcd with an empty value")
	default:
		ways = append(ways, "cannot tell an empty key of etcd from a parent")
	}
	return strings.Join(ways, ", and ")
}

// expressions returns the texts of the keys cel and checks.
func (r *Rule) expressions() (texts []string) {
	if r.CEL != "" {
		texts = []string{r.CEL}
	}
	for _, check := range r.Checks {
		texts = append(texts, check.CEL)
	}
	return texts
}

func (r *Rule) admitsNonObjects() bool {
	return slices.ContainsFunc(r.expressions(), expression.AdmitsNonObjects)
}

// meetsKeys reports whether the rule judges nodes below a root, or names the root in order to read there.
func (r *Rule) meetsKeys(root string) bool {
	if r.within != "" && !sdk.Below(r.within, root) && !sdk.Below(root, r.within) {
		return false
	}
	return slices.ContainsFunc(r.Paths, func(pattern string) bool { return matchesBelow(pattern, root) }) ||
		slices.ContainsFunc(append(r.expressions(), string(r.Settings)), func(text string) bool { return strings.Contains(text, root+"/") })
}

// judgesOnlyData reports whether the validator looks at nothing but the data of creates and sets.
func (r *Rule) judgesOnlyData() bool {
	return r.Schema != nil && len(r.Checks) == 0 || r.Builtin == "typed" || r.Builtin == "json-schema"
}

// opVariable matches the variable op in an expression. A match in a text only costs a guard.
var opVariable = regexp.MustCompile(`\bop\b`)

// traits holds what the editions need to know of a rule in force.
type traits struct {
	tellsCreates bool        // it may judge a create otherwise than a set with the same data
	nonObjects   func() bool // Rule.admitsNonObjects, which compiles
}

func traitsOf(r *Rule) traits {
	alike := r.judgesOnlyData() || r.Module == "" && r.Builtin == "" && !slices.ContainsFunc(r.expressions(), opVariable.MatchString)
	return traits{tellsCreates: !alike || r.hasKind("create") != r.hasKind("set"), nonObjects: sync.OnceValue(r.admitsNonObjects)}
}
