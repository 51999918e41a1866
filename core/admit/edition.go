package admit

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/core/admit/native/expression"
	"github.com/grove-coordination/grove/sdk"
)

// NewestEdition is the value of the key edition in every new rule. A stored rule without that value keeps its verdicts: it
// sees etcd's keys as plain nodes, and its expressions read a value that is no object as an object without fields.
const NewestEdition = 2

func (r *Rule) isEdition2() bool { return r.Edition >= 2 }

func (r *Rule) checkEdition() error {
	if r.Edition < 0 || r.Edition > NewestEdition {
		return fmt.Errorf("edition: %d is unknown: leave it out", r.Edition)
	}
	return nil
}

// Outdated returns what a stored rule does differently from a new rule, or "". The roots are those of etcd's keys.
func (r *Rule) Outdated(roots ...string) string { return r.outdated(r.usage, roots) }

func (r *Rule) outdated(usage func() expression.Usage, roots []string) string {
	var ways []string
	if r.Level7Reads {
		ways = append(ways, "reads other nodes as JSON or YAML and its parameters as they are before the write")
	}
	if r.isEdition2() {
		return strings.Join(ways, "")
	}
	if usage().NonObjects {
		ways = append(ways, "reads a value that is no object as an object without fields")
	}
	if slices.ContainsFunc(roots, r.judgesKeys) || slices.ContainsFunc(roots, r.namesKeys) {
		ways = append(ways, "cannot tell an empty etcd key from a parent node")
	}
	return strings.Join(ways, ", and ")
}

// losesParents reports whether a rule in force could refuse a parent of etcd's keys that its successor does not see.
func (d *Door) losesParents(set *ruleset, who []sdk.Identity, was *active, next *Rule) bool {
	if was.isEdition2() || !next.isEdition2() || was.judgesOnlyData() || !slices.ContainsFunc(d.keyRoots(), was.judgesKeys) {
		return false
	}
	_ = d.checkReach(set, who, next, false)                     // it has passed; this gives the rule the key of its candidate
	successor := active{Rule: next, loading: d.candidate(next)} // checkRules has loaded it
	return !successor.seesParent("")
}

// usage returns what the expressions look at. It compiles them.
func (r *Rule) usage() expression.Usage { return expression.UsageOf(r.expressions()) }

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

// reaches reports whether the space of the rule, if it has a space, overlaps with the keys below a root.
func (r *Rule) reaches(root string) bool {
	return r.within == "" || sdk.Below(r.within, root) || sdk.Below(root, r.within)
}

// judgesKeys reports whether the rule judges nodes below a root.
func (r *Rule) judgesKeys(root string) bool {
	return r.reaches(root) && !r.excludesSubtree(root) &&
		slices.ContainsFunc(r.Paths, func(pattern string) bool { return matchesBelow(pattern, root) })
}

// namesKeys reports whether the rule names a root, so that it may read there.
func (r *Rule) namesKeys(root string) bool {
	return r.reaches(root) &&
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
	tellsCreates bool                    // it may judge a create otherwise than a set with the same data
	usage        func() expression.Usage // Rule.usage, which compiles
}

func traitsOf(r *Rule) traits {
	alike := r.judgesOnlyData() || r.Module == "" && r.Builtin == "" && !slices.ContainsFunc(r.expressions(), opVariable.MatchString)
	return traits{tellsCreates: !alike || r.hasKind("create") != r.hasKind("set"), usage: sync.OnceValue(r.usage)}
}
