package admit

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/core/internal/native"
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

// Outdated returns what the rule does in edition 1 and not in the newest one, or "". The roots are those of etcd's keys.
func (r *Rule) Outdated(roots ...string) string { return r.outdated(r.usage(), roots) }

func (r *Rule) outdated(uses expression.Usage, roots []string) string {
	var ways []string
	if uses.NonObjects {
		ways = append(ways, "reads a value that is no object as one without fields")
	}
	judges := slices.ContainsFunc(roots, r.judgesKeys)
	meets := judges || slices.ContainsFunc(roots, r.namesKeys)
	if meets && r.Kind() == "module" {
		return "cannot tell an empty key of etcd from a parent"
	}
	if judges {
		ways = append(ways, r.keyDifferences(uses)...)
	}
	if meets && uses.Tree {
		ways = append(ways, "counts a parent directory as a key of etcd")
	}
	return strings.Join(ways, ", and ")
}

// keyDifferences returns what the rule does with writes of etcd's keys only in edition 1.
func (r *Rule) keyDifferences(uses expression.Usage) (ways []string) {
	creates, sets := r.hasKind("create"), r.hasKind("set")
	if uses.Metadata && (creates || r.hasKind("delete")) {
		ways = append(ways, "checks the parent directories of etcd's keys")
	}
	if uses.New && (creates || sets) {
		ways = append(ways, "accepts a key of etcd with an empty value unchecked (locks work in both editions)")
	} else if uses.Old {
		ways = append(ways, "ignores the old value of a key of etcd if it is empty")
	}
	if ways == nil && (creates != sets || creates && r.Builtin == "naming") {
		ways = append(ways, "treats a new key of etcd as a set if other keys are below it")
	}
	return ways
}

// usage returns what the validator looks at. It compiles the expressions.
func (r *Rule) usage() expression.Usage {
	uses := expression.UsageOf(r.expressions())
	switch r.Builtin {
	case "":
		uses.New = uses.New || r.Schema != nil
	case "typed", "json-schema":
		uses.New = true
	case "monotonic":
		uses.New, uses.Metadata = true, true
	case "references":
		uses.Tree, uses.Metadata = true, true
	case "size":
		v, _ := native.Load(r.native()) // wrong settings give no verdicts
		reader, loaded := v.(interface{ Reads() string })
		uses.Tree = loaded && reader.Reads() == string(ReadsTree)
	case "naming": // it checks parents in both editions
	default:
		uses.Metadata = true
	}
	return uses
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
