// Package weakness finds the ways in which a valid rule checks less than it seems to. The server runs such a rule as it
// always has: the commands that install rules refuse it, and grove doctor names it.
package weakness

import (
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk/validators/schema"
)

// Rule holds the keys of a rule that say what it checks. A rule with a module has only Paths and Kinds.
type Rule struct {
	Paths, Kinds []string
	Exclude      []string
	Builtin      string
	Settings     []byte // of Builtin; nil for none
	Schema       []byte
	Expressions  []string
}

// Report holds one line for each weakness of a rule.
type Report struct {
	Always       []string
	UnlessStrict []string // the key strict ends these
}

var allKinds = []string{"create", "set", "delete", "acl"}

// Find returns the weaknesses of a rule. It ignores the parts that do not load.
func Find(r Rule) Report {
	var report Report
	for _, pattern := range r.Paths {
		if why := deadPattern(pattern); why != "" {
			report.add("paths: the pattern %q %s", pattern, why)
		}
	}
	report.exclusions(r)
	var judged []string // the kinds of writes that the validator can refuse
	switch {
	case r.Builtin != "":
		judged = report.builtin(r)
	case r.Schema != nil:
		judged = []string{"create", "set"}
		report.schema("schema", r.Schema)
	case len(r.Expressions) == 0:
		judged = allKinds
	}
	for _, text := range r.Expressions {
		judged = append(judged, report.expression(text, r.Kinds)...)
	}
	missing := func(list []string) func(string) bool {
		return func(kind string) bool { return !slices.Contains(list, kind) }
	}
	if i := slices.IndexFunc(r.Kinds, missing(judged)); i >= 0 && len(judged) > 0 && slices.ContainsFunc(allKinds, missing(r.Kinds)) {
		judged = slices.DeleteFunc(slices.Clone(allKinds), missing(judged))
		report.add("kinds: the validator accepts every %s, and judges only %s", r.Kinds[i], strings.Join(judged, ", "))
	}
	return report
}

// maxLine limits the bytes of a weakness, which can quote a rule.
const maxLine = 400

func line(format string, args ...any) string {
	text := strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " ")
	return strings.ToValidUTF8(text[:min(len(text), maxLine)], "")
}

func (report *Report) add(format string, args ...any) {
	report.Always = append(report.Always, line(format, args...))
}

func (report *Report) schema(name string, text []byte) {
	unchecked, onlyStrict := schema.Inspect(text)
	for _, each := range unchecked {
		report.add("%s: %s", name, each)
	}
	for _, place := range onlyStrict {
		report.UnlessStrict = append(report.UnlessStrict, line("%s: %s: this keyword is ignored", name, place))
	}
}
